//! Renders the catalogue as `deploy/docs/reference/configuration.md`. A test keeps the page up to date.

use std::fmt::Write as _;

use ids::BrokerId;
use metadata::record::ConfigResource;

use crate::catalogue::{Key, KeyState, Scope, catalogue};
use crate::dynamic::accepts_override;
use crate::key_subjects::{SUBJECTS, subject_of};
use crate::value::Value;

const HEAD: &str = include_str!("reference_page_head.txt");

/// The controller ignores or rejects a single broker's value of these keys, although the value is valid.
const CLUSTER_WIDE_ONLY: [&str; 2] = ["unclean.leader.election.enable", "min.insync.replicas"];

/// Returns the configuration reference in Markdown.
pub fn render_reference_page() -> String {
    let mut page = HEAD.to_owned();
    write_node_keys(&mut page);
    write_resource_keys(&mut page, "topics", Scope::Topic);
    write_resource_keys(&mut page, "groups", Scope::Group);
    write_resource_keys(&mut page, "client metrics subscriptions", Scope::ClientMetrics);
    write_rejected(&mut page, "nodes", Scope::Node);
    write_rejected(&mut page, "topics", Scope::Topic);
    write_ignored(&mut page, "nodes", Scope::Node);
    write_ignored(&mut page, "topics", Scope::Topic);
    write_ignored(&mut page, "groups", Scope::Group);
    page
}

fn keys_in_state(scope: Scope, state: KeyState) -> impl Iterator<Item = &'static Key> {
    catalogue().keys(scope).filter(move |key| key.state == state)
}

fn write_node_keys(page: &mut String) {
    write_line(page, "\n## Supported keys for nodes");
    for (heading, _) in SUBJECTS {
        write_line(page, &format!("\n### {heading}\n"));
        write_line(
            page,
            "| Key | Role | At run time | Default | Value | Description |",
        );
        write_line(page, "| --- | --- | --- | --- | --- | --- |");
        let supported = keys_in_state(Scope::Node, KeyState::Supported);
        for key in supported.filter(|key| subject_of(key.name) == Some(heading)) {
            let role = key.roles.map_or("", |roles| roles.name());
            let (targets, definition) = (run_time_targets(key), definition_cells(key));
            write_line(
                page,
                &format!("| `{}` | {role} | {targets} | {definition} |", key.name),
            );
        }
    }
}

/// Returns the targets of `millrace config set` that accept the key.
fn run_time_targets(key: &Key) -> &'static str {
    let for_one =
        accepts_override(&ConfigResource::Broker(BrokerId(1)), key) && !CLUSTER_WIDE_ONLY.contains(&key.name);
    let for_all = accepts_override(&ConfigResource::ClusterDefault, key);
    match (for_one, for_all) {
        (true, true) => "one or all",
        (true, false) => "one",
        (false, true) => "all",
        (false, false) => "no",
    }
}

fn write_resource_keys(page: &mut String, scope_name: &str, scope: Scope) {
    write_line(page, &format!("\n## Supported keys for {scope_name}\n"));
    write_line(page, "| Key | Default | Value | Description |");
    write_line(page, "| --- | --- | --- | --- |");
    for key in keys_in_state(scope, KeyState::Supported) {
        write_line(page, &format!("| `{}` | {} |", key.name, definition_cells(key)));
    }
}

fn definition_cells(key: &Key) -> String {
    let default = key
        .default
        .as_ref()
        .map_or_else(|| "required".to_owned(), format_value);
    let allowed = key.validator.describe(key.value_type);
    format!("{default} | {allowed} | {}", key.description)
}

fn write_rejected(page: &mut String, scope_name: &str, scope: Scope) {
    let mut rows = keys_in_state(scope, KeyState::Rejected).peekable();
    if rows.peek().is_none() {
        return;
    }
    write_line(
        page,
        &format!(
            "\n## Rejected keys for {scope_name}: features that are not supported\n\n| Key | Only \
             accepted value |\n| --- | --- |"
        ),
    );
    for key in rows {
        let allowed = match key.safe_value {
            None => "none; leave it unset".to_owned(),
            Some("") => "empty".to_owned(),
            Some(text) => format!("`{text}`"),
        };
        write_line(page, &format!("| `{}` | {allowed} |", key.name));
    }
}

fn write_ignored(page: &mut String, scope_name: &str, scope: Scope) {
    let rows = keys_in_state(scope, KeyState::Ignored);
    write_line(
        page,
        &format!(
            "\n## Ignored keys for {scope_name}: accepted, but without effect\n\n| Key | Kafka's default \
         |\n| --- | --- |"
        ),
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
