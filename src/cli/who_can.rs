//! The `who-can` command.

use serde_json::{Map, Value, json};
use strongroom_client::Request;

use super::failure::Failure;
use super::format::Format;
use super::help::examples;
use super::io::printable;
use super::session::{Session, trimmed_path};
use super::{go_text, table};

/// List who may perform an operation on a path
///
/// The answer has the policies, groups, roles, users and entities of the current namespace, each
/// with the rule that decides. It needs `update` and `sudo` on `sys/policies/who-can`.
#[derive(clap::Args)]
#[command(after_help = examples(&[
    "who-can secret/data/app",
    "who-can -operation=update -format=json sys/policies/acl/admin",
]))]
pub(super) struct Args {
    /// API path to ask about. The path of a KV version 2 secret includes `data/`.
    path: String,
    /// Operation to ask about: create, read, update, patch, delete, list, scan or recover.
    #[arg(long, default_value = "read")]
    operation: String,
}

pub(super) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    session.refuse_raw()?;
    let mut data = page(session, args, "").await?;
    // The holders of such a path are not those of the secret, so they are not shown at all.
    if let Some(Value::String(meant)) = data.get("suggested_path") {
        return Err(Failure::local(format!(
            "No request reaches a secret at this path of a KV version 2 mount. Did you mean {}?",
            printable(meant)
        )));
    }
    while let Some(Value::String(after)) = data.remove("next") {
        let mut more = page(session, args, &after).await?;
        for list in LISTS.into_iter().chain([BLOCKED]) {
            if let (Some(Value::Array(all)), Some(Value::Array(further))) =
                (data.get_mut(list), more.remove(list))
            {
                all.extend(further);
            }
        }
        data.extend(more.remove_entry("next"));
    }
    if session.global.field.is_some() || session.format != Format::Table {
        return session.print_map(&data, &[]);
    }
    session.io.print(&report(&data))
}

async fn page(
    session: &mut Session<'_, '_>,
    args: &Args,
    after: &str,
) -> Result<Map<String, Value>, Failure> {
    let path = trimmed_path(&args.path);
    let body =
        json!({ "path": path, "operation": args.operation, "after": after, "limit": PAGE_HOLDERS });
    let failed = |error| Failure::during(format_args!("Error asking who can use {path}"), error);
    let request = Request::write("sys/policies/who-can", &body);
    let response = session.client()?.send(&request).await.map_err(failed)?;
    let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
    Ok(envelope.data().cloned().unwrap_or_default())
}

fn report(data: &Map<String, Value>) -> String {
    let text = |name: &str| printable(data.get(name).and_then(Value::as_str).unwrap_or_default());
    let question = format!("{} {}", text("operation"), text("path"));
    if !text("open_to").is_empty() {
        return format!("No policy is needed to {question}: it is open to {}.", text("open_to"));
    }
    let allowed: Vec<&Value> = LISTS.iter().flat_map(|list| items(data.get(*list))).collect();
    let mut parts = vec![if allowed.is_empty() {
        format!("Nothing in this namespace may {question}.")
    } else {
        holders(&allowed, "Conditions", "conditions")
    }];
    let blocked: Vec<&Value> = items(data.get(BLOCKED)).collect();
    if !blocked.is_empty() {
        parts.push("Refused despite a policy that allows it:".into());
        parts.push(holders(&blocked, "Reason", "reason"));
    }
    if data.get("mount").is_some_and(Value::is_null) {
        parts.push("Nothing is mounted at this path.".into());
    }
    let notes = items(data.get("not_covered"));
    let notes = notes.map(|note| format!("\n  - {}", printable(&go_text::text(note))));
    parts.push(format!("Not covered:{}", notes.collect::<String>()));
    parts.join("\n\n")
}

/// Returns a table whose last column has this title and shows this field.
fn holders(holders: &[&Value], title: &str, field: &str) -> String {
    let mut rows = vec![["Kind", "Name", "Rule", "Via", title].map(str::to_owned).to_vec()];
    for holder in holders {
        let text = |name: &str| match holder.get(name) {
            Some(Value::Array(list)) => {
                list.iter().map(go_text::text).collect::<Vec<_>>().join("; ")
            }
            other => other.map(go_text::text).unwrap_or_default(),
        };
        let rules = items(holder.get("rules")).map(|rule| {
            let of = |name: &str| rule.get(name).map(go_text::text).unwrap_or_default();
            format!("{}:{} {}", of("policy"), of("line"), of("path"))
        });
        let kind = text("kind");
        // The names of roles and users are unique only within their mount.
        let is_named = matches!(kind.as_str(), "policy" | "group" | "entity");
        let mut name = text(if is_named { "name" } else { "id" });
        if let Some(count) = holder.get("members_elsewhere") {
            name.push_str(&format!(" (members in other namespaces: {count})"));
        }
        rows.push(vec![kind, name, rules.collect::<Vec<_>>().join("; "), text("via"), text(field)]);
    }
    table::with_header(&rows)
}

fn items(list: Option<&Value>) -> impl Iterator<Item = &Value> {
    list.and_then(Value::as_array).into_iter().flatten()
}

const LISTS: [&str; 4] = ["policies", "groups", "logins", "entities"];

const BLOCKED: &str = "blocked";

/// The largest page that the server returns.
const PAGE_HOLDERS: usize = 50_000;
