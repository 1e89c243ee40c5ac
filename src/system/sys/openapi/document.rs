//! Builds the OpenAPI document, one mount at a time.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use strongroom_sdk::framework::{Access, Registry, RouteFacts, WriteMode};
use strongroom_sdk::mount::{MountEntry, Table};
use strongroom_sdk::request::Operation;

use super::schema;

/// An OpenAPI document, without those of its parts that are not needed yet.
pub(super) struct Document {
    version: String,
    generic: bool,
    paths: BTreeMap<String, Map<String, Value>>,
    schemas: BTreeMap<String, Value>,
    /// How often each name of an operation was given out: OpenAPI wants them all different.
    names: BTreeMap<String, usize>,
}

impl Document {
    pub(super) fn new(version: String, generic: bool) -> Self {
        Self {
            version,
            generic,
            paths: BTreeMap::new(),
            schemas: BTreeMap::new(),
            names: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, entry: &MountEntry, facts: &[RouteFacts]) {
        for route in facts {
            let place = RouteLocation::new(entry, route, self.generic);
            // Two mounts of a kind have the same generic paths.
            if !self.paths.contains_key(&place.path) {
                let item = self.item(&place, route);
                self.paths.insert(place.path, item);
            }
        }
    }

    /// Returns the document. It names the types that can be mounted if a registry is given.
    pub(super) fn finish(self, registry: Option<&Registry>) -> Value {
        let types = |table| registry.map(|registry| registry.mountable(table)).unwrap_or_default();
        let paths = self.paths.into_iter().map(|(path, item)| (path, Value::Object(item)));
        let schemas = Map::from_iter([("schemas".into(), self.schemas.into_iter().collect())]);
        let mut document = json!({
            "openapi": "3.0.2",
            "info": {
                "title": "Strongroom API",
                "description":
                    "Strongroom's Vault-compatible HTTP API. All paths are below `/v1/`.",
                "version": self.version,
                "license": {
                    "name": "Apache-2.0",
                    "url": "https://www.apache.org/licenses/LICENSE-2.0",
                },
            },
            "servers": [{ "url": "/v1" }],
        });
        // `json!` would copy these.
        if let Value::Object(members) = &mut document {
            members.insert("paths".into(), paths.collect());
            members.insert("components".into(), schemas.into());
            let types = json!({ "auth": types(Table::Auth), "secret": types(Table::Secret) });
            members.insert("x-strongroom-mountTypes".into(), types);
        }
        document
    }

    fn item(&mut self, place: &RouteLocation, route: &RouteFacts) -> Map<String, Value> {
        let mut item = Map::new();
        item.insert("description".into(), route.help.into());
        if !place.parameters.is_empty() {
            item.insert("parameters".into(), place.parameters.clone().into());
        }
        for (name, holds) in [
            ("x-vault-sudo", route.access == Access::Sudo),
            (
                "x-vault-unauthenticated",
                matches!(route.access, Access::Unauthenticated | Access::OptionalToken),
            ),
            ("x-vault-createSupported", route.tells_create),
            ("x-strongroom-readIsAction", route.read_is_action),
            ("x-strongroom-writeReplaces", route.write_mode == WriteMode::Replace),
            ("x-strongroom-writeOnlyCreates", route.write_mode == WriteMode::Create),
        ] {
            if holds {
                item.insert(name.into(), true.into());
            }
        }
        let reads = route.operations.iter().any(|(operation, _)| *operation == Operation::Read);
        for (operation, input) in &route.operations {
            let Some((method, verb)) = method_of(*operation) else { continue };
            if *operation == Operation::List && reads {
                continue;
            }
            let response = route.responses.iter().find(|(of, _)| of == operation);
            let response = response.map(|(_, schema)| schema);
            let made = self.operation(place, *operation, verb, (input, response));
            item.insert(method.into(), made);
        }
        let lists = route.operations.iter().any(|(operation, _)| *operation == Operation::List);
        if lists
            && reads
            && let Some(Value::Object(get)) = item.get_mut("get")
            && let Some(Value::Array(parameters)) =
                Some(get.entry("parameters").or_insert_with(|| json!([])))
        {
            parameters.push(list_parameter("Set to `true` to list instead of read.", false));
        }
        item
    }

    fn operation(
        &mut self,
        place: &RouteLocation,
        operation: Operation,
        verb: &str,
        (input, response): (&Value, Option<&Value>),
    ) -> Value {
        let name = self.name(&format!("{}-{verb}-{}", place.prefix, place.words));
        let fields = fields(input, &place.captured);
        let mut made = Map::new();
        made.insert("operationId".into(), name.clone().into());
        made.insert("tags".into(), json!([place.tag]));
        match operation {
            Operation::Update | Operation::Create | Operation::Patch => {
                let open = input.get("additionalProperties") == Some(&Value::Bool(true));
                if !fields.is_empty() || open {
                    let reference = self.schema(&name, input, fields);
                    let content_type = match operation {
                        Operation::Patch => "application/merge-patch+json",
                        _ => "application/json",
                    };
                    let body = json!({
                        "required": true,
                        "content": { content_type: { "schema": { "$ref": reference } } },
                    });
                    made.insert("requestBody".into(), body);
                }
            }
            _ => {
                let mut parameters: Vec<Value> =
                    fields.iter().map(|(name, schema)| query_parameter(name, schema)).collect();
                if operation == Operation::List {
                    parameters.push(list_parameter(
                        "Must be `true`, which selects the list operation.",
                        true,
                    ));
                }
                if !parameters.is_empty() {
                    made.insert("parameters".into(), parameters.into());
                }
            }
        }
        made.insert("responses".into(), self.responses(&name, operation, response));
        Value::Object(made)
    }

    /// Where a body's schema is, once it was put there.
    fn schema(&mut self, name: &str, input: &Value, fields: Map<String, Value>) -> String {
        let mut body = Map::from_iter([("type".to_owned(), Value::from("object"))]);
        let required: Vec<&Value> = input
            .get("required")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter(|name| name.as_str().is_some_and(|name| fields.contains_key(name)))
            .collect();
        if !required.is_empty() {
            body.insert("required".into(), json!(required));
        }
        if !fields.is_empty() {
            body.insert("properties".into(), Value::Object(fields));
        }
        self.component(name, "Request", Value::Object(body))
    }

    /// Returns an operation's responses. As in Vault's document, a schema describes the `data` of
    /// the response, without the envelope around it.
    fn responses(&mut self, name: &str, operation: Operation, response: Option<&Value>) -> Value {
        let empty = json!({ "description": "empty body" });
        let Some(Value::Object(mut data)) = response.map(schema::of) else {
            return match operation {
                Operation::Delete => json!({ "204": empty }),
                _ => json!({ "200": { "description": "OK" } }),
            };
        };
        if data.get("type").is_some_and(|kind| kind == "null") {
            return json!({ "204": empty });
        }
        let is_optional = data.shift_remove("nullable").is_some();
        let reference = self.component(name, "Response", Value::Object(data));
        let content = json!({ "application/json": { "schema": { "$ref": reference } } });
        let ok = json!({ "description": "OK", "content": content });
        match (is_optional, operation) {
            (false, _) => json!({ "200": ok }),
            (true, Operation::Read | Operation::List) => {
                json!({ "200": ok, "404": { "description": "not found" } })
            }
            (true, _) => json!({ "200": ok, "204": empty }),
        }
    }

    /// Adds a schema that is named after an operation, and returns the reference to it.
    fn component(&mut self, operation: &str, suffix: &str, schema: Value) -> String {
        let words = operation.split('-').map(|word| {
            let mut letters = word.chars();
            let first = letters.next().map(|first| first.to_ascii_uppercase());
            first.into_iter().chain(letters).collect::<String>()
        });
        let name = format!("{}{suffix}", words.collect::<String>());
        self.schemas.insert(name.clone(), schema);
        format!("#/components/schemas/{name}")
    }

    /// The same name again gets a number.
    fn name(&mut self, wanted: &str) -> String {
        let times = self.names.entry(wanted.to_owned()).or_insert(0);
        *times += 1;
        if *times == 1 { wanted.to_owned() } else { format!("{wanted}-{times}") }
    }
}

/// Where a route is, and what its operations are called after.
struct RouteLocation {
    path: String,
    parameters: Vec<Value>,
    captured: Vec<&'static str>,
    tag: &'static str,
    /// The kind of mount: the first part of operations' names.
    prefix: String,
    /// The template's words, with hyphens between.
    words: String,
}

impl RouteLocation {
    fn new(entry: &MountEntry, route: &RouteFacts, generic: bool) -> Self {
        let template = route.template.replace("...}", "}");
        let built_in = entry.administers() || entry.kind == "cubbyhole" || entry.kind == "identity";
        let mount = entry.path.trim_end_matches('/');
        let auth = if entry.table == Table::Auth { "auth/" } else { "" };
        let captured: Vec<&'static str> = route.captures().map(|(name, _)| name).collect();
        let describe = |name: &str| {
            let with = route.operations.iter().find_map(|(_, schema)| {
                schema.get("properties")?.get(name)?.get("description").cloned()
            });
            // Only the engines that accept any fields leave a capture undeclared.
            with.unwrap_or_else(|| "The path of the secret, relative to the mount.".into())
        };
        let mut parameters: Vec<Value> = route
            .captures()
            .map(|(name, takes_slashes)| {
                json!({
                    "name": name,
                    "in": "path",
                    "description": describe(name),
                    "required": true,
                    "schema": { "type": "string" },
                    "x-strongroom-takesSlashes": takes_slashes,
                })
            })
            .collect();
        let mount = if generic && !built_in && entry.kind != "token" {
            let name = format!("{}_mount_path", entry.kind.replace('-', "_"));
            parameters.push(json!({
                "name": name,
                "in": "path",
                "description": "The path at which the backend is mounted.",
                "required": true,
                "schema": { "type": "string", "default": mount },
            }));
            format!("{{{name}}}")
        } else {
            mount.to_owned()
        };
        let slash = if template.is_empty() { "" } else { "/" };
        let words: Vec<&str> =
            template.split(['/', '{', '}', '_', '.']).filter(|word| !word.is_empty()).collect();
        let tag = match (entry.table, entry.kind.as_str()) {
            (_, "system") => "system",
            (_, "identity") => "identity",
            (Table::Auth, _) => "auth",
            (Table::Secret, _) => "secrets",
        };
        Self {
            path: format!("/{auth}{mount}{slash}{template}"),
            parameters,
            captured,
            tag,
            prefix: entry.kind.clone(),
            words: if words.is_empty() { "root".into() } else { words.join("-") },
        }
    }
}

/// What a route takes besides what its path captures.
fn fields(input: &Value, captured: &[&str]) -> Map<String, Value> {
    let properties = input.get("properties").and_then(Value::as_object).into_iter().flatten();
    properties
        .filter(|(name, _)| !captured.contains(&name.as_str()))
        .map(|(name, property)| (name.clone(), schema::of(property)))
        .collect()
}

fn query_parameter(name: &str, schema: &Value) -> Value {
    let mut schema = schema.clone();
    let description = schema.as_object_mut().and_then(|schema| schema.shift_remove("description"));
    json!({
        "name": name,
        "in": "query",
        "description": description.unwrap_or_else(|| name.into()),
        "schema": schema,
    })
}

fn list_parameter(description: &str, required: bool) -> Value {
    let mut parameter = json!({
        "name": "list",
        "in": "query",
        "description": description,
        "schema": { "type": "string", "enum": ["true"] },
    });
    if required && let Some(parameter) = parameter.as_object_mut() {
        parameter.insert("required".into(), true.into());
    }
    parameter
}

/// HTTP's method in lower case, and the verb in names. A list is a `get` with a parameter.
fn method_of(operation: Operation) -> Option<(&'static str, &'static str)> {
    Some(match operation {
        Operation::Create | Operation::Update => ("post", "write"),
        Operation::Delete => ("delete", "delete"),
        Operation::Header => ("head", "head"),
        // OpenAPI has no word for the one, and one list for each path.
        Operation::Help | Operation::Recover | Operation::Scan => return None,
        Operation::List => ("get", "list"),
        Operation::Patch => ("patch", "patch"),
        Operation::Read => ("get", "read"),
    })
}
