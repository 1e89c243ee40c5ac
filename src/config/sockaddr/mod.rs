//! Expands go-sockaddr templates in addresses, such as `{{ GetPrivateIP }}:8200`.
//!
//! A template is a pipeline that starts with a source of interfaces and ends with a stage that
//! produces text, such as `{{ GetAllInterfaces | include "network" "10.0.0.0/8" | attr "address"
//! }}`. The caller passes the interfaces in, so the result depends on nothing else.

mod rfc;
mod stage;

#[cfg(test)]
mod tests;

pub use strongroom_base::platform::Interface;

/// `text` with each `{{ … }}` replaced. A template must give exactly one address: none, or
/// several joined, is an error, as it is in Vault.
pub(crate) fn expand(text: &str, interfaces: &[Interface]) -> Result<String, String> {
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("{{") {
        let Some((template, after)) = after.split_once("}}") else {
            return Err("`{{` is never closed".to_owned());
        };
        let template = template.trim_start_matches('-').trim_end_matches('-').trim();
        expanded.push_str(before);
        expanded.push_str(&run(template, interfaces)?);
        rest = after;
    }
    expanded.push_str(rest);
    Ok(expanded.trim().to_owned())
}

/// What a stage hands to the next.
enum StageOutput<'a> {
    Interfaces(Vec<&'a Interface>),
    Text(String),
}

fn run(template: &str, interfaces: &[Interface]) -> Result<String, String> {
    let mut stages = stage::parse(template)?.into_iter();
    let first = stages.next().ok_or_else(|| "`{{ }}` is an empty template".to_owned())?;
    let mut current = first.source(interfaces)?;
    for stage in stages {
        current = match current {
            StageOutput::Interfaces(list) => stage.apply(list)?,
            StageOutput::Text(_) => {
                return Err(format!("`{}` cannot follow text", stage.name));
            }
        };
    }
    match current {
        StageOutput::Text(text) if text.is_empty() => {
            Err(format!("`{{{{ {template} }}}}` matches no address of this machine"))
        }
        StageOutput::Text(text) if text.contains(' ') => {
            Err(format!("`{{{{ {template} }}}}` matches several addresses: {text}"))
        }
        StageOutput::Text(text) => Ok(text),
        StageOutput::Interfaces(_) => {
            Err(format!("`{{{{ {template} }}}}` must end in `attr \"address\"` or `join`"))
        }
    }
}
