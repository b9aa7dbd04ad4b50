//! Renders the catalogue as `deploy/docs/configuration.md`. A test keeps the page up to date.

use std::fmt::Write as _;

use crate::catalogue::{Key, KeyState, Scope, catalogue};
use crate::value::Value;

const HEAD: &str = "# Configuration keys\n\n`millrace keys` prints this page from the catalogue built into the binaries. A \
 test keeps the page up to date.\n\nA node reads its configuration from three sources, and a later \
 source overrides an earlier one: the file given with\n`--config server.properties`, in Kafka's format; \
 environment variables; and `--set key=value` options.\n\nThe environment variable of a key is \
 `MILLRACE_CONF_` followed by the key in upper case, with `_` for each dot:\n`MILLRACE_CONF_NODE_ID` \
 sets `node.id`. No key in the tables contains `_` or `-`, so the mapping is \
 unambiguous.\n\nPer-listener keys (`listener.name.…`) have variables too. An `_` in the listener name \
 stays as it is, and each `-` in a\nSASL mechanism becomes `_`:\n\n- \
 `MILLRACE_CONF_LISTENER_NAME_SASL_SSL_SSL_KEYSTORE_PASSWORD` sets \
 `listener.name.sasl_ssl.ssl.keystore.password`.\n- \
 `MILLRACE_CONF_LISTENER_NAME_INTERNAL_SCRAM_SHA_512_SASL_JAAS_CONFIG` sets\n  \
 `listener.name.internal.scram-sha-512.sasl.jaas.config`.\n\nAn empty variable counts as unset. The \
 exception is the variable for `ssl.endpoint.identification.algorithm`, because\nonly an empty value \
 disables host name verification.\n\nThe file may be encoded as UTF-8, UTF-16 or Latin-1 (Windows-1252), \
 with or without a byte order mark, and with any line\nendings. As in Java, quotes and a trailing `#` \
 comment are part of the value; the node rejects such a value or logs a\nwarning.\n\nThe node exits at \
 startup with code 2 if a key is unknown, if a value has the wrong type or is out of range, or if a \
 key\nenables a feature that Millrace does not support yet and cannot safely ignore. Each error is one \
 line with the key, the\nvalue and what is allowed. A key that has no effect causes one warning.\n\nThe \
 Role column shows which nodes use a key. Other nodes accept the key, ignore it and log a warning. A broker or\nthe active \
 controller also logs a warning if a dynamic value overrides a different value in its configuration.\n";

/// Returns the configuration reference in Markdown.
pub fn render_reference_page() -> String {
    let mut page = HEAD.to_owned();
    for (scope, scope_name) in [(Scope::Node, "nodes"), (Scope::Topic, "topics")] {
        let keys: Vec<&Key> = catalogue().keys(scope).collect();
        write_supported(&mut page, scope_name, &keys);
        write_rejected(&mut page, scope_name, &keys);
        write_ignored(&mut page, scope_name, &keys);
    }
    let group_keys: Vec<&Key> = catalogue().keys(Scope::Group).collect();
    write_supported(&mut page, "groups", &group_keys);
    write_ignored(&mut page, "groups", &group_keys);
    let subscription_keys: Vec<&Key> = catalogue().keys(Scope::ClientMetrics).collect();
    write_supported(&mut page, "client metrics subscriptions", &subscription_keys);
    page
}

fn write_supported(page: &mut String, scope_name: &str, keys: &[&Key]) {
    let rows = keys.iter().filter(|key| key.state == KeyState::Supported);
    // Only node keys have a role column.
    let (role, separator) = match scope_name {
        "nodes" => (" Role |", " --- |"),
        _ => ("", ""),
    };
    write_line(
        page,
        &format!(
            "\n## Supported keys for {scope_name}\n\n| Key |{role} Default | Value | Description |\n| \
             --- |{separator} --- | --- | --- |"
        ),
    );
    for key in rows {
        let default = match &key.default {
            None => "required".to_owned(),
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
            "\n## Rejected keys for {scope_name}: features that are not supported yet\n\n| Key | Only \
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

fn write_ignored(page: &mut String, scope_name: &str, keys: &[&Key]) {
    let rows = keys.iter().filter(|key| key.state == KeyState::Ignored);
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
