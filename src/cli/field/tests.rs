use clap::CommandFactory as _;

use super::{RULES, Rule};
use crate::CommandLine;

#[test]
fn rules_name_commands_and_switches_that_exist() {
    let root = CommandLine::command();
    for (name, rule) in RULES {
        let command =
            name.split(' ').try_fold(&root, |command, word| command.find_subcommand(word));
        let command = command.unwrap_or_else(|| panic!("`{name}` is no command"));
        if let Rule::With(switch) | Rule::Without(switch) = rule {
            let id = switch.replace('-', "_");
            assert!(command.get_arguments().any(|flag| flag.get_id() == id.as_str()), "{name}");
        }
    }
}
