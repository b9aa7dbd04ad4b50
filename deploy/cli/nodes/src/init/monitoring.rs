//! Writes the files for Prometheus and Grafana, from the same sources as the Helm chart.

use std::collections::{BTreeMap, BTreeSet};

use cli_admin::cluster_file::yaml::{Node, parse_documents};
use cli_io::error::CliError;
use cli_io::terminal::list::join;
use serde_json::{Value, json};

use super::dir::ClusterDir;
use super::settings::metrics_port;
use super::topology::Topology;

const ALERTS: &str = include_str!("../../../../kubernetes/chart/monitoring/alerts.yaml");
const DASHBOARD: &str = include_str!("../../../../kubernetes/chart/monitoring/dashboard.yaml");
const HEADER: &str =
    "# Written again by each `millrace cluster init` and `millrace cluster apply`. Edit only a copy.";
const RULES_FILE: &str = "millrace-rules.yml";
const MANUAL_DIR: &str = "/usr/share/doc/millrace/deploy/docs";

/// The values of the sources' placeholders. A longer name comes before one that it contains.
const PLACEHOLDERS: [(&str, &str); 12] = [
    ("(pod)", "(instance, host, role)"),
    ("{{pod}}", "{{instance}}"),
    ("POD", "{{ $labels.instance }}"),
    ("HOST", "{{ $labels.host }}"),
    ("ROLE", "{{ $labels.role }}"),
    ("CODE", "{{ $labels.code }}"),
    ("RENEWAL_OVERDUE", "30 * 86400"),
    ("BACKUP_AGE_MAX", "2 * 3600"),
    ("LAG_SECONDS_MAX", "900"),
    ("BACKLOG_MAX", "10000"),
    ("LAG_MAX", "100000"),
    ("HALF_LEASE_WAIT", "2m"),
];

/// The fields of an alert or a panel. Each is a list, usually of one text.
struct Entry(BTreeMap<String, Vec<String>>);

impl Entry {
    fn list(&self, field: &str) -> &[String] {
        self.0.get(field).map_or(&[], Vec::as_slice)
    }

    fn get(&self, field: &str) -> Option<&str> {
        self.list(field).first().map(String::as_str)
    }

    fn text(&self, field: &str) -> &str {
        self.get(field).unwrap_or_default()
    }
}

/// Writes the scrape configuration, the alert rules and the dashboard.
pub fn write(dir: &mut ClusterDir, topology: &Topology) -> Result<(), CliError> {
    let folder = dir.path.join("monitoring");
    let name = dir
        .path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    dir.update(&folder.join("prometheus.yml"), &scrape_config(topology, &name))?;
    dir.update(&folder.join(RULES_FILE), &rules(&name))?;
    dir.update(&folder.join("dashboard.json"), &dashboard(topology, &name))
}

fn scrape_config(topology: &Topology, name: &str) -> String {
    let mut lines = vec![format!(
        "{HEADER}\nrule_files: [{RULES_FILE}]\nscrape_configs:\n  - job_name: millrace\n    scrape_interval: 30s\n    static_configs:"
    )];
    for node in topology.nodes() {
        let target = node.machine.address(metrics_port(node.role));
        let labels = json!({ "millrace_cluster": name, "host": node.host(), "role": node.role.name() });
        lines.push(format!(
            "      - targets: {}\n        labels: {labels}",
            json!([target])
        ));
    }
    lines.join("\n") + "\n"
}

/// Texts are written as JSON, which is valid YAML.
fn rules(name: &str) -> String {
    let mut alerts = entries(ALERTS, "alerts");
    alerts.retain(|alert| alert.get("only") != Some("kubernetes"));
    let mut covered = BTreeSet::from_iter(alerts.iter().flat_map(|alert| alert.list("findings")));
    covered.retain(|code| *code != "CODE");
    let mut lines = vec![format!("{HEADER}\ngroups:\n  - name: millrace\n    rules:")];
    for alert in &alerts {
        let when = alert.text("when").replace("COVERED", &join(&covered, "|"));
        let in_pod = alert
            .text("command")
            .split_once(" -- ")
            .map(|(_, command)| command);
        let command = alert
            .get("onServers")
            .or(in_pod)
            .expect("every alert has a command for servers");
        let findings = alert
            .list("findings")
            .iter()
            .map(|code| format!("operate/findings.md#{code}"));
        let sections = findings.chain(alert.list("manual").iter().cloned());
        let manual = join(sections.map(|section| format!("{MANUAL_DIR}/{section}")), ", ");
        let quoted = |text: &str| json!(fill(text, name));
        lines.extend([
            format!("      - alert: Millrace{}", alert.text("name")),
            format!("        expr: {}", quoted(&when)),
            format!("        for: {}", quoted(alert.text("for"))),
            format!(
                "        labels: {}",
                json!({ "severity": alert.text("severity"), "millrace_cluster": name })
            ),
            "        annotations:".to_owned(),
            format!("          summary: {}", quoted(alert.text("summary"))),
            format!(
                "          description: {}",
                quoted(&format!("To diagnose, run: {command}"))
            ),
            format!("          manual: {}", quoted(&manual)),
        ]);
    }
    lines.join("\n") + "\n"
}

fn dashboard(topology: &Topology, name: &str) -> String {
    let mut panels = Vec::new();
    for (kind, size, top) in [("stat", 4, 0), ("timeseries", 8, 4)] {
        for (index, panel) in entries(DASHBOARD, kind).iter().enumerate() {
            let left = index * size;
            let mut steps = vec![json!({ "color": "green", "value": null })];
            let red_from = panel.get("redFrom").and_then(|value| value.parse::<u32>().ok());
            steps.extend(red_from.map(|value| json!({ "color": "red", "value": value })));
            let legend = fill(panel.get("legend").unwrap_or("{{pod}}"), name);
            let thresholds = json!({ "mode": "absolute", "steps": steps });
            panels.push(json!({
                "id": panels.len() + 1,
                "type": kind,
                "title": panel.text("title"),
                "datasource": { "type": "prometheus", "uid": "${source}" },
                "gridPos": { "w": size, "h": size, "x": left % 24, "y": top + left / 24 * size },
                "targets": [{ "refId": "A", "expr": fill(panel.text("shows"), name), "legendFormat": legend }],
                "fieldConfig": { "defaults": { "unit": panel.get("unit").unwrap_or("short"), "thresholds": thresholds } },
            }));
        }
    }
    let source =
        json!({ "name": "source", "label": "Data source", "type": "datasource", "query": "prometheus" });
    let dashboard = json!({
        "title": format!("Millrace: {name}"),
        "uid": format!("millrace-{}", topology.cluster_id),
        "schemaVersion": 39,
        "refresh": "30s",
        "time": { "from": "now-1h", "to": "now" },
        "templating": { "list": [source] },
        "panels": panels,
    });
    format!("{dashboard:#}\n")
}

fn fill(text: &str, name: &str) -> String {
    let mut filled = text.to_owned();
    for (placeholder, value) in PLACEHOLDERS {
        filled = filled.replace(placeholder, value);
    }
    filled.replace("OURS", &format!("millrace_cluster={}", Value::from(name)))
}

fn entries(source: &str, section: &str) -> Vec<Entry> {
    let valid = "the sources are compiled in, and a test reads them";
    let texts = |node: &Node| Vec::from_iter(node.items().iter().map(|item| item.text().expect(valid)));
    let entry = |node: &Node| {
        let fields = node.entries().expect(valid).into_iter();
        Entry(fields.map(|(field, value)| (field, texts(&value))).collect())
    };
    let sections = parse_documents(source).expect(valid)[0].entries().expect(valid);
    sections[section].items().iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rules_for_servers_have_no_placeholder_and_nothing_of_kubernetes() {
        let text = rules("prod").replace("GROUP", "");

        let mut words = text.split(|letter: char| !letter.is_alphanumeric());
        let is_left = |word: &&str| {
            (word.len() > 2 && word.chars().all(char::is_uppercase))
                || ["pod", "kubectl", "volume", "Kubernetes"].contains(word)
        };
        assert_eq!(words.find(is_left), None);
    }
}
