//! The rules for what a node reports in its own words.
//!
//! A new kind of such a problem belongs into the `findings` of the report. The other fields are those of earlier releases.

use std::collections::{BTreeMap, BTreeSet};

use metadata::internal_topics::InternalTopic;
use text::shell::shell_quote;

use super::partition_group::{names, parse_name};
use crate::code::{Code, Severity};
use crate::filter::{Filter, Focus};
use crate::finding::{Finding, Reach};
use crate::hosts;
use crate::snapshot::{BrokerView, ClientFailureView, OutageView, Role, Snapshot};
use crate::step::{Cost, Step};

/// Returns the findings that the nodes have made themselves. An application that fails at several brokers is named once.
pub fn by_nodes(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let of_controllers = snapshot.reports.quorum.iter().flat_map(|quorum| &quorum.findings);
    let of_brokers = snapshot
        .reports
        .brokers()
        .iter()
        .flat_map(|broker| &broker.findings);
    let mut by_summary: BTreeMap<&str, Finding> = BTreeMap::new();
    for finding in of_controllers.chain(of_brokers) {
        let merged = by_summary
            .entry(&finding.summary)
            .or_insert_with(|| finding.clone());
        merged.subject.brokers.extend(&finding.subject.brokers);
        merged.since = merged.since.take().min(finding.since.clone());
    }
    let lacks_leader = snapshot
        .reports
        .quorum
        .as_ref()
        .is_some_and(|quorum| quorum.leader.is_none());
    let complete = |finding: Finding| {
        match (finding.code, finding.subject.brokers.first().copied()) {
        (Code::ControllerDiskFull, _) if lacks_leader => finding.reaching(Reach::Everything),
        (Code::BrokerCrashLooping, Some(id)) => finding.reaching(Reach::Hosted).step(format!(
            "remove the cause, and let the broker start again; see the end of {}, or the kernel's log if it was killed",
            hosts::log(snapshot.reports, Role::Broker, id)
        )),
        _ => finding,
    }
    };
    by_summary.into_values().map(complete).collect()
}

/// Replaces the advice for an error that clients retry, while the cluster has a problem that may well cause it.
pub fn defer_to_cluster(findings: &mut [Finding]) {
    let Some(cause) = findings
        .iter()
        .find(|finding| finding.severity >= Severity::ReadOnly)
        .map(|finding| finding.code)
    else {
        return;
    };
    for finding in findings {
        if finding
            .subject
            .application
            .as_ref()
            .is_some_and(|application| application.is_retriable)
        {
            let step = format!(
                "solve the finding {} first, which may cause this error",
                cause.name()
            );
            finding.next.insert(0, Step::new(Cost::None, step));
        }
    }
}

/// Splits a node's message into the problem and, if it ends with one, the step.
fn from_message(code: Code, prefix: &str, message: &str, default_step: String) -> Finding {
    match message.rsplit_once("; ") {
        Some((problem, step)) => Finding::new(code, format!("{prefix}{problem}")).step(step),
        None => Finding::new(code, format!("{prefix}{message}")).step(default_step),
    }
}

/// Finds the problems of security, auditing, the schema registry and internal topics.
pub fn broker_problems(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut settings = BTreeSet::new();
    for broker in snapshot.reports.brokers() {
        let id = broker.id;
        let finding = |code, prefix: &str, message: &String| {
            let log = hosts::log(snapshot.reports, Role::Broker, id);
            from_message(
                code,
                prefix,
                message,
                format!("remove that cause; {log} has the details"),
            )
            .broker(id)
        };
        let own = format!("broker {id}: ");
        let registry = format!("the schema registry of broker {id}: ");
        let security = broker.security_problem.iter();
        findings.extend(
            security.map(|message| finding(Code::BrokerSecurityFailing, &own, message).reaching(Reach::Led)),
        );
        let problems = broker.schema_registry_problems.iter();
        findings.extend(problems.map(|message| finding(Code::SchemaRegistryFailing, &registry, message)));
        let problems = broker
            .internal_topic_problems
            .iter()
            .filter(|message| settings.insert(*message));
        findings.extend(problems.map(|message| finding(Code::InternalTopicMisconfigured, "", message)));
        findings.extend(broker.audit_problem.iter().map(|message| {
            Finding::new(Code::AuditDelayed, format!("{own}{message}"))
                .broker(id)
                .step("remove that cause; the events wait in memory until audit.log.queue.bytes is used up")
        }));
    }
    findings
}

/// Finds what the brokers lead and cannot serve. The outages of one broker with the same error share a finding.
pub fn outages(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let mut groups: BTreeMap<_, Vec<&OutageView>> = BTreeMap::new();
    for broker in snapshot.reports.brokers() {
        for outage in &broker.outages {
            // The partition of a share group is not that of its coordinator.
            let is_of_group = outage.group.is_some() && matches!(filter.focus, Focus::Group(..));
            if is_of_group || filter.includes(&outage.topic, outage.partition) {
                let key = (broker.id, &outage.kind, &outage.group, &outage.last_error);
                groups.entry(key).or_default().push(outage);
            }
        }
    }
    groups
        .into_iter()
        .map(|((broker, ..), outages)| outage(snapshot, broker, &outages))
        .collect()
}

/// The longest outage comes first.
fn outage(snapshot: &Snapshot<'_>, broker: i32, outages: &[&OutageView]) -> Finding {
    let first = outages[0];
    let partitions = Vec::from_iter(
        outages
            .iter()
            .map(|outage| (outage.topic.as_str(), outage.partition)),
    );
    let names = names(&partitions);
    let subject = match &first.group {
        Some(group) => format!("{names} to the share group {}", shell_quote(group)),
        None if first.kind == "coordinator" => format!("the coordinator of {names}"),
        None => names,
    };
    let seconds = first.duration_ms / 1000;
    let summary = format!(
        "broker {broker} has failed to serve {subject} for {seconds} s: {}",
        first.last_error
    );
    let log = hosts::log(snapshot.reports, Role::Broker, broker);
    let mut finding = Finding::new(Code::PartitionOutage, summary)
        .broker(broker)
        .partitions(partitions)
        .since_ms(snapshot.start_of(first.duration_ms))
        .step(format!("remove the cause that the error names; {log} has the details"))
        .step(format!(
            "if only this broker is affected, `millrace broker maintenance on {broker}` lets other replicas lead, if there are any"
        ));
    finding.subject.group.clone_from(&first.group);
    finding
}

/// Finds the kinds of attempts that keep failing at a listener.
pub fn client_failures(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for broker in snapshot.reports.brokers() {
        let of_cluster = broker.client_failures.iter();
        findings.extend(
            of_cluster.map(|failure| client_failure(snapshot, Code::ListenerFailing, broker, failure)),
        );
        let unnamed = broker
            .client_errors
            .iter()
            .filter(|failure| !failure.has_findings);
        findings.extend(
            unnamed.map(|failure| client_failure(snapshot, Code::ApplicationFailing, broker, failure)),
        );
    }
    findings
}

fn client_failure(
    snapshot: &Snapshot<'_>,
    code: Code,
    broker: &BrokerView,
    failure: &ClientFailureView,
) -> Finding {
    let attempt = failure.attempt.as_str();
    let summary = format!(
        "{attempt} attempts on listener {} of broker {} have failed for {} s: {}",
        failure.listener,
        broker.id,
        failure.duration_ms / 1000,
        failure.cause
    );
    let is_group_api = attempt.contains("Group")
        || ["FindCoordinator", "Heartbeat", "OffsetCommit", "OffsetFetch"].contains(&attempt);
    let reach = match attempt {
        "connection" | "TLS handshake" | "authentication" | "request" => Reach::Led,
        "Metadata" if failure.topic.is_none() => Reach::Led,
        "Produce" | "Fetch" | "ShareFetch" | "ListOffsets" => Reach::Led,
        _ if is_group_api && !failure.cause.contains(InternalTopic::Transactions.name()) => Reach::Groups,
        _ => Reach::Subject,
    };
    let finding = Finding::new(code, summary)
        .broker(broker.id)
        .reaching(reach)
        .since_ms(snapshot.start_of(failure.duration_ms))
        .step(&failure.next);
    failure
        .topic
        .iter()
        .fold(finding, |finding, topic| finding.topic(topic))
}

/// Finds the problems of tiered storage and of diskless topics. Brokers with the same problem share a finding.
pub fn stores(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut groups: BTreeMap<_, Vec<i32>> = BTreeMap::new();
    for broker in snapshot.reports.brokers() {
        for problem in &broker.tiering_problems {
            groups
                .entry((&problem.partition, &problem.cause, &problem.next))
                .or_default()
                .push(broker.id);
        }
    }
    let mut findings = Vec::new();
    for ((partition, cause, step), brokers) in groups {
        let affected = partition
            .as_ref()
            .map(|name| format!("{name}: "))
            .unwrap_or_default();
        let summary = format!("{}: {affected}{cause}", hosts::named(Role::Broker, &brokers));
        let finding = Finding::new(Code::ObjectStoreFailing, summary).reported_steps(step);
        let finding = match partition {
            Some(name) => finding.partitions(parse_name(name)),
            None => finding.reaching(Reach::Stored),
        };
        findings.push(brokers.into_iter().fold(finding, Finding::broker));
    }
    findings
}

/// Finds the records that coordinators cannot load.
pub fn coordinators(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for broker in snapshot.reports.brokers() {
        for problem in &broker.coordinator_problems {
            let is_transactional = problem.partition.starts_with(InternalTopic::Transactions.name());
            let noun = if is_transactional {
                "transactional ID"
            } else {
                "group"
            };
            let affected = match &problem.owner {
                Some(owner) => format!("the {noun} {}", shell_quote(owner)),
                None => format!("every {noun} of that partition"),
            };
            let summary = format!(
                "broker {} cannot load {} at offset {}, so {affected} is unavailable: {}",
                broker.id, problem.partition, problem.offset, problem.cause
            );
            let mut finding = Finding::new(Code::CoordinatorRecordDamaged, summary)
                .broker(broker.id)
                .partitions(parse_name(&problem.partition))
                .reported_steps(&problem.next);
            if is_transactional {
                finding.subject.transactional_id.clone_from(&problem.owner);
            } else {
                finding.subject.group.clone_from(&problem.owner);
            }
            findings.push(finding);
        }
    }
    findings
}
