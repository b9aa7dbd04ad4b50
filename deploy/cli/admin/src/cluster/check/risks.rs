//! The standing risks: those that need no failure, or that make any failure worse.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::terminal::times::format_duration;
use metadata::internal_topics::InternalTopic;
use metadata::min_isr;

use super::inputs::Inputs;
use super::report::Finding;
use crate::status::certificates::{CertificateInventory, CertificateView};
use crate::status::clocks;
use crate::status::nodes::{ReportingNode, Risk, security_differences, stray_logs};

/// A daily backup may start late, or across a change to winter time.
const BACKUP_AGE_MAX_MS: u64 = 26 * 60 * 60 * 1000;
const AUTHORIZER: &str = "authorizer.class.name";

/// The key of each replication factor, and the topics that are created with it.
const FACTOR_KEYS: [(&str, &[InternalTopic]); 3] = [
    (
        "offsets.topic.replication.factor",
        &[
            InternalTopic::Offsets,
            InternalTopic::Schemas,
            InternalTopic::Audit,
        ],
    ),
    (
        "transaction.state.log.replication.factor",
        &[InternalTopic::Transactions],
    ),
    (
        "share.coordinator.state.topic.replication.factor",
        &[InternalTopic::ShareState],
    ),
];

/// Returns the findings.
pub fn findings(inputs: &Inputs<'_>) -> Vec<Finding> {
    let nodes = inputs.nodes();
    let clocks = clocks::compare(&nodes).into_iter();
    let kinds = [
        ("internal_topic", internal_topics(inputs)),
        ("internal_topic", factor_keys(inputs, &nodes)),
        ("certificate", certificates(inputs, &nodes)),
        ("clock", clocks.map(|clock| clock.risk).collect()),
        ("authorizer", Vec::from_iter(authorizer(&nodes))),
        ("backup", Vec::from_iter(backup(inputs, &nodes))),
        ("settings", differing_settings(&nodes)),
        ("settings", differing_security(inputs)),
        ("stray_logs", stray_logs(&nodes)),
    ];
    let mut findings = Vec::new();
    for (kind, risks) in kinds {
        findings.extend(risks.into_iter().map(|risk| Finding::from_risk(kind, risk)));
    }
    findings
}

fn internal_topics(inputs: &Inputs<'_>) -> Vec<Risk> {
    let image = inputs.image;
    let risk = |kind: InternalTopic| {
        let topic = image
            .topic_by_name(kind.name())
            .filter(|topic| !image.is_diskless(topic.id))?;
        let min_isr = min_isr::of_topic(image, topic)
            .or_else(|| min_isr::by_broker(image).filter_map(|(_, value)| value).max());
        inputs
            .replication(topic, min_isr.unwrap_or(1) as usize)
            .internal_topic_risk()
    };
    InternalTopic::ALL.into_iter().filter_map(risk).collect()
}

/// Finds the keys that would create a further internal topic with one replica.
fn factor_keys(inputs: &Inputs<'_>, nodes: &[ReportingNode<'_>]) -> Vec<Risk> {
    if inputs.is_enabled_on_a_controller("log.diskless.enable") {
        return Vec::new();
    }
    let brokers = inputs
        .image
        .brokers
        .values()
        .filter(|broker| !broker.is_ephemeral)
        .count();
    let risk = |(key, topics): (&str, &[InternalTopic])| {
        let mut names = topics.iter().map(|topic| topic.name());
        let missing = names.find(|name| inputs.image.topic_by_name(name).is_none())?;
        let on = names_with(nodes, key, "1")?;
        let first = if brokers < 2 { "add brokers, then " } else { "" };
        Some(Risk {
            text: format!("{key}=1 on {on} would create the internal topic {missing} with one replica"),
            fix: format!(
                "{first}set {key}={} in the file of every broker, and restart one at a time",
                if brokers == 2 { 2 } else { 3 }
            ),
        })
    };
    FACTOR_KEYS.into_iter().filter_map(risk).collect()
}

fn certificates(inputs: &Inputs<'_>, nodes: &[ReportingNode<'_>]) -> Vec<Risk> {
    let mut inventory = CertificateInventory::default();
    inventory.add_nodes(nodes);
    inventory.add_older_controllers(inputs.quorum);
    let certificates = inventory.into_views_at(inputs.now_ms);
    certificates.iter().filter_map(CertificateView::risk).collect()
}

fn authorizer(nodes: &[ReportingNode<'_>]) -> Option<Risk> {
    let on = names_with(nodes, AUTHORIZER, "")?;
    Some(Risk {
        text: format!("there is no authorizer on {on}, so every client may do everything there"),
        fix: format!(
            "authenticate the clients, and set {AUTHORIZER} and super.users on every node; follow the manual's page \
             on securing a cluster, because another order locks out clients or the nodes themselves"
        ),
    })
}

fn backup(inputs: &Inputs<'_>, nodes: &[ReportingNode<'_>]) -> Option<Risk> {
    let image = inputs.image;
    // The brokers keep a current copy of the metadata in the object store of tiered topics.
    let has_store_copy = image.remote.store.is_some_and(|store| store.copied_offset.0 > 0)
        && image.tiered_topics().next().is_some()
        && inputs
            .brokers
            .iter()
            .all(|broker| broker.tiering_problems.is_empty());
    let has_reports = nodes.iter().any(|node| node.role == "controller");
    if has_store_copy || !has_reports {
        return None;
    }
    let text = match nodes.iter().filter_map(|node| node.report.backup_age_ms).min() {
        Some(age_ms) if age_ms <= BACKUP_AGE_MAX_MS => return None,
        Some(age_ms) => format!(
            "the last metadata backup was taken {} ago",
            format_duration(age_ms.try_into().unwrap_or(i64::MAX))
        ),
        None => "no controller knows of a metadata backup".to_owned(),
    };
    let fix = "run `millrace metadata backup DIRECTORY --keep 48` at least daily, with an existing directory that is not on a \
               controller's disk";
    Some(Risk {
        text,
        fix: fix.to_owned(),
    })
}

/// Compares the nodes of each role. A node of another release may not report a key.
fn differing_settings(nodes: &[ReportingNode<'_>]) -> Vec<Risk> {
    let mut by_key: BTreeMap<(&str, &str), BTreeMap<&str, BTreeSet<i32>>> = BTreeMap::new();
    for node in nodes {
        for (key, value) in node.report.settings.iter().filter(|(key, _)| *key != AUTHORIZER) {
            let values = by_key.entry((node.role, key)).or_default();
            values.entry(value).or_default().insert(node.id);
        }
    }
    let mut risks = Vec::new();
    for ((role, key), values) in by_key.into_iter().filter(|(_, values)| values.len() > 1) {
        let groups = values.iter().map(|(value, ids)| {
            let names = Vec::from_iter(ids.iter().map(|id| format!("{role} {id}")));
            format!("{value:?} on {}", names.join(", "))
        });
        risks.push(Risk {
            text: format!("{key} differs: {}", Vec::from_iter(groups).join("; ")),
            fix: format!(
                "give every {role} the same value in its file and restart one at a time, and remove any override that \
                 `millrace config get broker:ID {key}` shows"
            ),
        });
    }
    risks
}

fn differing_security(inputs: &Inputs<'_>) -> Vec<Risk> {
    let risk = |line: String| {
        let (text, fix) = line.rsplit_once("; ").expect("each line ends with its next step");
        Risk {
            text: text.to_owned(),
            fix: fix.to_owned(),
        }
    };
    let lines = security_differences(inputs.brokers, Some(inputs.quorum));
    lines.into_iter().map(risk).collect()
}

/// Names the nodes on which a key has this value, if there are any.
fn names_with(nodes: &[ReportingNode<'_>], key: &str, value: &str) -> Option<String> {
    let matching = nodes
        .iter()
        .filter(|node| node.report.setting(key) == Some(value));
    let names = Vec::from_iter(matching.map(ToString::to_string));
    (!names.is_empty()).then(|| names.join(", "))
}
