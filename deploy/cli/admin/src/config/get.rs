//! `millrace config get`.

use cli_client::Cluster;
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines, shell_quote};
use metadata::feature::MIN_ISR_CONFIG;
use serde::Serialize;
use wire::messages::describe_configs::DescribeConfigsResourceResult;

use super::suggest;
use super::target::{ConfigTarget, checked_result, client_for, describe_request};

/// One configuration entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ConfigEntryView {
    pub key: String,
    /// `None` if the key has no value or is sensitive.
    pub value: Option<String>,
    pub source: &'static str,
    /// True if the value is set on the requested resource itself.
    pub own: bool,
    pub read_only: bool,
    pub sensitive: bool,
}

impl ConfigEntryView {
    /// Returns the value, or a placeholder if it is secret or missing.
    pub fn value_text(&self) -> &str {
        match (&self.value, self.sensitive) {
            (Some(value), _) => value,
            (None, true) => "(secret)",
            (None, false) => "-",
        }
    }
}

/// Prints the resource's own settings or, with `all` or explicit keys, the effective values.
///
/// # Errors
/// Fails if the cluster rejects the request or a key does not exist.
pub async fn run(
    cluster: &mut Cluster,
    target: &ConfigTarget,
    keys: &[String],
    all: bool,
    style: Style,
) -> Result<(), CliError> {
    let mut values = describe(cluster, target, keys).await?;
    let unknown = keys
        .iter()
        .find(|key| !values.iter().any(|value| value.key == **key));
    if let Some(unknown) = unknown {
        let suggestion = suggest::suggestion(target, unknown).unwrap_or_default();
        return Err(CliError::Failed(format!(
            "{target} has no key {unknown}{suggestion} (`millrace config get {} --all` lists all keys)",
            shell_quote(&target.to_string())
        )));
    }
    if all && *target == ConfigTarget::AllBrokers {
        // As in Kafka, brokers report no defaults here, because each may have been started with different values.
        eprint(
            "brokers: only cluster-wide settings are listed; use config get broker:ID --all to list every key",
        );
    }
    values.retain(|value| all || !keys.is_empty() || value.own);
    if let Some(note) = origin_note(target, &values) {
        eprint(note);
    }
    match style {
        Style::Json => print_json(&values),
        Style::Text if values.is_empty() => {
            print(&nothing_set_message(target));
        }
        Style::Text => print_lines(lines(&values)),
    }
    Ok(())
}

/// Returns the effective values of these keys, or of all keys if there are none, sorted by key.
///
/// # Errors
/// Fails if the cluster rejects the request.
pub async fn describe(
    cluster: &mut Cluster,
    target: &ConfigTarget,
    keys: &[String],
) -> Result<Vec<ConfigEntryView>, CliError> {
    let request = describe_request(target, (!keys.is_empty()).then(|| keys.to_vec()));
    let mut client = client_for(cluster, target).await?;
    let (_, response) = client.call(4, &request).await?;
    let result = checked_result(target, &response.results)?;
    let mut values: Vec<ConfigEntryView> = result.configs.iter().map(|item| view(target, item)).collect();
    values.sort_by(|item, other| item.key.cmp(&other.key));
    Ok(values)
}

/// Returns a note that explains a value which the operator may not have set.
fn origin_note(target: &ConfigTarget, values: &[ConfigEntryView]) -> Option<&'static str> {
    let is_shown = values.iter().any(|value| value.key == MIN_ISR_CONFIG);
    (*target == ConfigTarget::AllBrokers && is_shown).then_some(
        "min.insync.replicas is always set cluster-wide while eligible leader replicas (ELR) are \
         enabled, because the ELR depends on it: the cluster sets it at its first start, to the value \
         configured on the controllers",
    )
}

fn nothing_set_message(target: &ConfigTarget) -> String {
    match target {
        ConfigTarget::AllBrokers => "no cluster-wide broker settings".to_owned(),
        _ => format!("{target} has no overrides; use --all to show the effective values"),
    }
}

fn view(target: &ConfigTarget, item: &DescribeConfigsResourceResult) -> ConfigEntryView {
    const SOURCES: [(i8, &str); 8] = [
        (1, "topic"),
        (2, "broker"),
        (3, "all brokers"),
        // Kafka has one source code for all static settings: the file, the environment and --set.
        (4, "start"),
        (5, "default"),
        (6, "logger"),
        (7, "client metrics"),
        (8, "group"),
    ];
    let source = SOURCES.iter().find(|(number, _)| *number == item.config_source);
    ConfigEntryView {
        key: item.name.clone(),
        value: item.value.clone(),
        source: source.map_or("unknown", |(_, name)| name),
        own: item.config_source == target.own_source(),
        read_only: item.read_only,
        sensitive: item.is_sensitive,
    }
}

fn lines(values: &[ConfigEntryView]) -> Vec<String> {
    let row = |item: &ConfigEntryView| {
        let read_only = if item.read_only { "read-only" } else { "" };
        vec![
            item.key.clone(),
            item.value_text().to_owned(),
            item.source.to_owned(),
            read_only.to_owned(),
        ]
    };
    let rows: Vec<_> = values.iter().map(row).collect();
    table(&["key", "value", "from", ""], &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overrides_are_distinguished_from_inherited_values() {
        let of = |source, sensitive| DescribeConfigsResourceResult {
            name: "k".to_owned(),
            value: None,
            config_source: source,
            is_sensitive: sensitive,
            ..Default::default()
        };
        let topic = ConfigTarget::Topic("t".to_owned());
        assert!(view(&topic, &of(1, false)).own);
        assert!(!view(&topic, &of(5, false)).own);
        assert!(view(&ConfigTarget::AllBrokers, &of(3, false)).own);
        assert!(lines(&[view(&ConfigTarget::Broker(1), &of(4, true))])[1].contains("(secret)  start"));
    }

    /// Without the note, operators wonder who set the value.
    #[test]
    fn cluster_wide_min_isr_gets_an_origin_note() {
        let minimum = DescribeConfigsResourceResult {
            name: "min.insync.replicas".to_owned(),
            config_source: 3,
            ..Default::default()
        };
        let displayed = |target: ConfigTarget| origin_note(&target, &[view(&target, &minimum)]);
        assert!(displayed(ConfigTarget::AllBrokers).is_some_and(|note| note.contains("first start")));
        assert_eq!(displayed(ConfigTarget::Topic("t".to_owned())), None);
        assert_eq!(origin_note(&ConfigTarget::AllBrokers, &[]), None);
    }
}
