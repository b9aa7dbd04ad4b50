//! The catalogue as a page to read: `deploy/docs/configuration.md`. A test keeps the page and the catalogue equal.

use std::fmt::Write as _;

use super::catalogue::{Key, KeyState, Scope, catalogue};
use super::value::Value;

const HEAD: &str = "# Configuration keys

`millrace keys` prints this page from the catalogue that the binaries carry; a test keeps the two equal.

A node reads `--config server.properties` in Kafka's format, then variables of the environment, then `--set key=value`;
the later wins. The variable of a key is `MILLRACE_CONF_` and the key in capitals, with `_` for each dot:
`MILLRACE_CONF_NODE_ID` is `node.id`. No key has `_` or `-` in it, so the name is never ambiguous; keys of a single
listener (`listener.name.…`) have no variable.

An empty variable is no value. The one exception is that of `ssl.endpoint.identification.algorithm`, which only an
empty value switches off.

The file may be saved as UTF-8, UTF-16 or Latin-1 (Windows-1252), with a byte order mark or without, with any line ends.
As in Java, quotes and a `#` behind a value belong to the value; that is refused or warned of.

An unknown key, a value of a wrong type or out of range, and a protection that is not given yet end the start with exit
code 2 and one line: key, value, what is allowed. A key without effect earns one warning.

The role says which nodes act on a key; given to the others, it does nothing.
";

/// The page, in Markdown.
pub fn render_reference_page() -> String {
    let mut page = HEAD.to_owned();
    for (scope, scope_name) in [(Scope::Node, "nodes"), (Scope::Topic, "topics")] {
        let keys: Vec<&Key> = catalogue().keys(scope).collect();
        write_supported(&mut page, scope_name, &keys);
        write_rejected(&mut page, scope_name, &keys);
        write_ignored(&mut page, scope_name, &keys);
    }
    for (scope, scope_name) in [
        (Scope::Group, "groups"),
        (Scope::ClientMetrics, "subscriptions of client metrics"),
    ] {
        write_ignored(
            &mut page,
            scope_name,
            &catalogue().keys(scope).collect::<Vec<_>>(),
        );
    }
    page
}

fn write_supported(page: &mut String, scope_name: &str, keys: &[&Key]) {
    let rows = keys.iter().filter(|key| key.state == KeyState::Supported);
    // A topic belongs to no node.
    let (role, separator) = match scope_name {
        "nodes" => (" role |", " --- |"),
        _ => ("", ""),
    };
    write_line(
        page,
        &format!(
            "\n## Served, of {scope_name}\n\n| key |{role} default | allowed | what it is for |\n| --- |{separator} --- | --- | --- |"
        ),
    );
    for key in rows {
        let default = match &key.default {
            None => "must be given".to_owned(),
            Some(Value::Null) => "none".to_owned(),
            Some(value) => format_value(value),
        };
        let allowed = key.validator.describe(key.value_type);
        let role = key
            .roles
            .map_or_else(String::new, |roles| format!(" {} |", roles.name()));
        write_line(
            page,
            &format!(
                "| `{}` |{role} {default} | {allowed} | {} |",
                key.name, key.description
            ),
        );
    }
}

fn write_rejected(page: &mut String, scope_name: &str, keys: &[&Key]) {
    let rows = keys.iter().filter(|key| key.state == KeyState::Rejected);
    write_line(
        page,
        &format!(
            "\n## Refused, of {scope_name}: what they promise is not given yet\n\n| key | allowed only as |\n| --- | --- |"
        ),
    );
    for key in rows {
        let allowed = match key.safe_value {
            None => "not at all".to_owned(),
            Some("") => "empty".to_owned(),
            Some(text) => format!("`{text}`"),
        };
        write_line(page, &format!("| `{}` | {allowed} |", key.name));
    }
}

fn write_ignored(page: &mut String, scope_name: &str, keys: &[&Key]) {
    let rows = keys
        .iter()
        .filter(|key| key.state == KeyState::Ignored && !key.internal);
    write_line(
        page,
        &format!("\n## Accepted without effect, of {scope_name}\n\n| key | Kafka's default |\n| --- | --- |"),
    );
    for key in rows {
        let default = key.default.as_ref().map_or_else(String::new, format_value);
        write_line(page, &format!("| `{}` | {default} |", key.name));
    }
}

fn format_value(value: &Value) -> String {
    match value.text() {
        None => "none".to_owned(),
        Some(text) if text.is_empty() => "empty".to_owned(),
        Some(text) => format!("`{text}`"),
    }
}

fn write_line(page: &mut String, text: &str) {
    writeln!(page, "{text}").expect("writing to a string cannot fail");
}
