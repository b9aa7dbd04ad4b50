//! The rules for certificates, and for security settings that all nodes must share.

use std::collections::BTreeMap;

use text::list::join;
use text::times::format_time;

use super::settings::{AUTHORIZER, names_with};
use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Finding, Reach};
use crate::hosts;
use crate::snapshot::{CertificateView, Role, SecuritySettings, Snapshot};

/// Leaves the operator enough time to replace a certificate.
const EXPIRY_WARNING_DAYS: i64 = 30;

type NamedSettings<'a> = [(String, &'a SecuritySettings)];

/// Finds the certificates that are not valid, or expire soon.
pub fn certificates(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    snapshot
        .reports
        .certificates
        .iter()
        .filter_map(certificate)
        .collect()
}

fn certificate(certificate: &CertificateView) -> Option<Finding> {
    let (code, state, step) = match (certificate.starts_ms, certificate.days_left) {
        (Some(start), _) => {
            let state = format!("is not valid before {}", format_time(start));
            (Code::CertificateInvalid, state, "check the clocks, or replace it")
        }
        (None, ..0) => (Code::CertificateInvalid, certificate.expiry_text(), "replace it"),
        (None, ..EXPIRY_WARNING_DAYS) => (Code::CertificateExpiring, certificate.expiry_text(), "replace it"),
        (None, _) => return None,
    };
    let holders = certificate.of.join(", ");
    let summary = match &certificate.subject {
        Some(subject) => format!("the certificate of {subject} ({holders}) {state}"),
        None => format!("a certificate of {holders} {state}"),
    };
    let step = if certificate.keys.is_empty() {
        step.to_owned()
    } else {
        format!(
            "{step} in {}; the nodes reload that file by themselves",
            join(&certificate.keys, ", ")
        )
    };
    let reach = if code == Code::CertificateInvalid {
        Reach::Led
    } else {
        Reach::Subject
    };
    let mut finding = Finding::new(code, summary).reaching(reach).step(step);
    let ids = |role: &'static str| {
        certificate
            .of
            .iter()
            .filter_map(move |holder| holder.strip_prefix(role)?.parse::<i32>().ok())
    };
    finding.subject.brokers.extend(ids("broker "));
    finding.subject.controllers.extend(ids("controller "));
    Some(finding)
}

/// Finds the security settings in which the nodes differ.
pub fn differences(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let quorum = snapshot.reports.quorum.iter();
    let controllers = quorum.flat_map(|quorum| quorum.controllers.iter().chain(&quorum.observers));
    let controllers = controllers.filter_map(|controller| {
        Some((
            format!("controller {}", controller.name()),
            controller.security_settings.as_ref()?,
        ))
    });
    let brokers = snapshot.reports.brokers().iter();
    let brokers = brokers.filter_map(|broker| {
        Some((
            format!("broker {}", broker.id),
            broker.security_settings.as_ref()?,
        ))
    });
    let nodes = Vec::from_iter(controllers.chain(brokers));
    [audit(&nodes), token_secret(&nodes), protocol(&nodes)]
        .into_iter()
        .flatten()
        .collect()
}

fn names<'a>(nodes: &'a NamedSettings<'_>, is_selected: impl Fn(&SecuritySettings) -> bool) -> Vec<&'a str> {
    let selected = nodes.iter().filter(|(_, settings)| is_selected(settings));
    selected.map(|(name, _)| name.as_str()).collect()
}

fn audit(nodes: &NamedSettings<'_>) -> Option<Finding> {
    let unaudited = names(nodes, |settings| settings.audit_log == "off");
    if unaudited.is_empty() || unaudited.len() == nodes.len() {
        return None;
    }
    let summary = format!(
        "the audit log is off on {}, so the requests that go there leave no event",
        unaudited.join(", ")
    );
    Some(
        Finding::new(Code::SecuritySettingsDiffer, summary)
            .step("set audit.log.topic.enable or audit.log.file on every node"),
    )
}

/// Names the nodes that the end of a move to TLS would cut off.
fn protocol(nodes: &NamedSettings<'_>) -> Option<Finding> {
    let moving = names(nodes, |settings| {
        settings.accepts_both_protocols && settings.uses_controller_tls
    });
    let behind = names(nodes, |settings| !settings.uses_controller_tls);
    if moving.is_empty() || behind.is_empty() {
        return None;
    }
    let summary = format!(
        "plaintext is still used for the controllers on {}",
        behind.join(", ")
    );
    Some(Finding::new(Code::SecuritySettingsDiffer, summary).step(
        "set controller.listener.names and listener.security.protocol.map there before you remove \
         controller.listener.additional.protocol",
    ))
}

fn token_secret(nodes: &NamedSettings<'_>) -> Option<Finding> {
    let mut by_secret: BTreeMap<Option<u32>, Vec<&str>> = BTreeMap::new();
    for (name, settings) in nodes {
        by_secret
            .entry(settings.token_secret_checksum)
            .or_default()
            .push(name);
    }
    if by_secret.len() < 2 {
        return None;
    }
    let groups = by_secret.iter().map(|(checksum, names)| {
        let value = if checksum.is_some() { "one value" } else { "none" };
        format!("{value} on {}", names.join(", "))
    });
    let summary = format!(
        "delegation.token.secret.key differs, so tokens work only on some nodes: {}",
        join(groups, "; ")
    );
    Some(Finding::new(Code::SecuritySettingsDiffer, summary).step("set the same value on every node"))
}

/// Finds the nodes without an authorizer.
pub fn authorizer(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let finding = |on: String| {
        let summary = format!("there is no authorizer on {on}, so every client may do everything there");
        Finding::new(Code::AuthorizerMissing, summary)
            .step(format!(
                "authenticate the clients, and set {AUTHORIZER} and super.users on every node; follow the manual's page on \
                 securing a cluster, because another order locks out clients or the nodes themselves"
            ))
    };
    Vec::from_iter(names_with(snapshot.reports, AUTHORIZER, "").map(finding))
}

/// Finds the nodes that keep their previous certificates, because they reject the files that have replaced those.
pub fn rejected_stores(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for node in snapshot.reports.nodes() {
        for error in &node.report.reload_errors {
            let summary =
                format!("{node} keeps its previous certificates, because it rejects the new files: {error}");
            let mut finding = Finding::new(Code::CertificateRejected, summary);
            // Only a running node objects to another subject or to fewer names.
            if error.contains("ssl.allow.") {
                let restart = hosts::restart(snapshot.reports, node.role, &[node.id]);
                finding = finding.disruptive_step(format!(
                    "if the new certificate has the right names, {restart}; otherwise replace it with one that has them"
                ));
            } else {
                finding = finding.step("correct the files, which the node then loads by itself");
            }
            findings.push(match node.role {
                Role::Broker => finding.broker(node.id),
                Role::Controller => finding.controller(node.id),
            });
        }
    }
    findings
}
