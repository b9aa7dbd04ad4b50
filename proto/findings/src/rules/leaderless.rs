//! The causes and steps for partitions without a leader.
//!
//! The first step brings back every offline replica. Fewer are enough only after a graceful shutdown, and the metadata does
//! not show how a broker that is down has stopped.

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::recovery_quorum::{RecoveryQuorum, complete_before_crash};
use metadata::rollback::{LogReport, ReportedLogs, has_undecided_divergence};
use metadata_history::events::Event;

use super::partition_group::{Group, sorted};
use crate::finding::{Fact, Finding};
use crate::hosts;
use crate::replicas::{self, list, numbers};
use crate::snapshot::{Metadata, Role, Snapshot, UnhealthyPartition};

const STATE: [&str; 2] = ["has no leader", "have no leader"];

/// What the election of a partition waits for.
pub(super) enum Situation {
    /// Any broker with an object store can lead a diskless partition.
    AnyBroker,
    /// These brokers from before a rollback may still acknowledge writes to a diskless partition.
    Rejoin(Vec<i32>),
    /// After a rollback, these replicas have not reported their logs, or could not read them.
    LogReports(Vec<i32>),
    /// These replicas have all committed records, unless they have crashed.
    Eligible(Vec<i32>),
    /// These replicas have crashed, and the controller compares their logs.
    Comparison(Vec<i32>),
    /// No replica is known to have all committed records.
    UncleanElection,
    /// The broker has not told the ELR.
    Unknown,
}

impl Situation {
    /// Returns the situation of a partition without a leader.
    pub fn of(snapshot: &Snapshot<'_>, partition: &UnhealthyPartition) -> Self {
        let found = (snapshot.image()).and_then(|image| {
            Some((
                image,
                replicas::lookup(image, &partition.topic, partition.partition)?,
            ))
        });
        if let Some((image, (id, state))) = found
            && let Some(situation) = Self::in_image(image, id, state)
        {
            return situation;
        }
        // If the cluster does not use ELR, the last in-sync replica stays in the ISR.
        let complete = [
            partition.in_sync.as_slice(),
            partition.eligible.as_deref().unwrap_or_default(),
        ]
        .concat();
        match (&partition.eligible, partition.last_leaders.as_deref()) {
            _ if !complete.is_empty() => Self::Eligible(sorted(&complete)),
            (None, _) => Self::Unknown,
            (_, Some(crashed @ [_, ..])) if found.is_none() => Self::Comparison(sorted(crashed)),
            _ => Self::UncleanElection,
        }
    }

    fn in_image(image: &Image, id: PartitionId, state: &Partition) -> Option<Self> {
        if image.is_diskless(id.topic) {
            let awaited = Vec::from_iter(image.brokers_yet_to_rejoin().map(|broker| broker.0));
            let waits = !awaited.is_empty() && image.has_lost_wals(id);
            return Some(if waits {
                Self::Rejoin(awaited)
            } else {
                Self::AnyBroker
            });
        }
        if let Some(reported) = image.rollback.deferred.get(&id) {
            let is_missing = |broker: &&BrokerId| {
                reported
                    .get(*broker)
                    .is_none_or(|report| *report == LogReport::Unreadable)
            };
            let missing = Vec::from_iter(state.replicas.iter().filter(is_missing).map(|broker| broker.0));
            return Some(Self::LogReports(sorted(&missing)));
        }
        if !state.isr.is_empty() || !state.elr.is_empty() {
            return None;
        }
        let quorum = RecoveryQuorum::for_partition(image, id)?;
        Some(Self::Comparison(sorted(&numbers(&quorum.members))))
    }

    /// Returns a value that is equal for partitions with the same steps.
    pub fn into_key(self) -> (u8, Vec<i32>) {
        match self {
            Self::AnyBroker => (0, Vec::new()),
            Self::Rejoin(ids) => (1, ids),
            Self::LogReports(ids) => (2, ids),
            Self::Eligible(ids) => (3, ids),
            Self::Comparison(ids) => (4, ids),
            Self::UncleanElection => (5, Vec::new()),
            Self::Unknown => (6, Vec::new()),
        }
    }
}

/// Returns the finding of partitions that are in the same situation.
pub(super) fn finding(snapshot: &Snapshot<'_>, group: &Group<'_>) -> Finding {
    let first = group.first;
    let situation = Situation::of(snapshot, first);
    let diskless = ["is diskless and has no leader", "are diskless and have no leader"];
    let mut finding = match &situation {
        Situation::AnyBroker => {
            return (group.finding(diskless, "no broker with an object store is available"))
                .step("start any broker with object.store.url; its disks may be empty");
        }
        Situation::Rejoin(ids) => {
            let reason =
                "the metadata was rolled back, and a broker from before that may still acknowledge writes";
            let step = format!(
                "restart {}, or unregister those that are permanently gone",
                hosts::named(Role::Broker, ids)
            );
            return group.finding(diskless, reason).step(step);
        }
        Situation::LogReports(ids) => awaiting_reports(snapshot, group, ids),
        _ if first.offline.is_empty() => all_online(group, &situation),
        _ => {
            let step = replicas::bring_back(snapshot, &first.offline) + &what_is_enough(&situation);
            group
                .finding(STATE, &replicas::why_offline(snapshot, &first.offline))
                .step(step)
        }
    };
    if let Some(metadata) = snapshot.metadata
        && let Some((id, state)) = replicas::lookup(metadata.image, &first.topic, first.partition)
    {
        add_causes(&mut finding, metadata, id, state);
    }
    or_unclean_election(finding, group, &situation)
}

fn what_is_enough(situation: &Situation) -> String {
    match situation {
        Situation::Eligible(ids) => format!(
            ". {} had all committed records, which is enough after a graceful shutdown; after a crash, every replica is needed",
            hosts::named(Role::Broker, ids).replacen('b', "B", 1)
        ),
        Situation::Comparison(ids) => format!(
            ". A broker that crashed may have lost records, so the controller compares the logs of {}",
            hosts::named(Role::Broker, ids)
        ),
        _ => ". An offline replica may have committed records that the others lack".to_owned(),
    }
}

fn all_online(group: &Group<'_>, situation: &Situation) -> Finding {
    match situation {
        Situation::UncleanElection => {
            let mut finding = group.finding(STATE, "no replica is known to have all committed records");
            finding.subject.brokers.extend(&group.first.replicas);
            finding.step(format!(
                "if a broker runs without its original disk, put that back and restart the broker. The controller elects no \
                 leader by itself here: once every disk is back, `millrace partition recover --preview {}` compares the logs, and \
                 --execute instead of --preview elects the best",
                group.operand()
            ))
        }
        Situation::Comparison(_) => group
            .finding(
                STATE,
                "its replicas have crashed, and the controller compares their logs",
            )
            .step("wait for that election; if none takes place, the running replicas lack committed records"),
        _ => group
            .finding(STATE, "the election has not taken place yet")
            .step("check again in a moment"),
    }
}

fn awaiting_reports(snapshot: &Snapshot<'_>, group: &Group<'_>, missing: &[i32]) -> Finding {
    let reason = "the metadata was rolled back, and the election waits until a replica with all committed records is sure to \
                  have reported its log";
    let step = if missing.is_empty() {
        "start the brokers that are down, one of which may have the log".to_owned()
    } else {
        let start = hosts::start(snapshot.reports, Role::Broker, missing);
        format!("{start}; first repair the disk of one that could not read its logs")
    };
    group.finding(STATE, reason).step(step)
}

fn or_unclean_election(finding: Finding, group: &Group<'_>, situation: &Situation) -> Finding {
    let first = group.first;
    let name = group.operand();
    let others = if group.partitions.len() > 1 {
        ". Repeat that for the other partitions"
    } else {
        ""
    };
    if first.offline.len() == first.replicas.len() {
        return finding.last_resort(
            format!("if every replica is permanently lost, `millrace partition recover --allow-empty {name}` shows how to continue{others}"),
            "all records of the partition",
        );
    }
    if first.offline.is_empty() && matches!(situation, Situation::Eligible(_) | Situation::Unknown) {
        return finding;
    }
    finding.last_resort(
        format!(
            "if the missing logs are permanently lost, `millrace partition recover --preview {name}` shows what an unclean \
             election would lose, and --execute instead of --preview elects a leader{others}"
        ),
        "the committed records that the running replicas lack",
    )
}

fn add_causes(finding: &mut Finding, metadata: Metadata<'_>, id: PartitionId, state: &Partition) {
    let events = metadata.events;
    let text = format!(
        "{} has the ISR {} and the ELR {}",
        metadata.image.partition_name(id),
        list(&state.isr),
        list(&state.elr)
    );
    let sets = Fact::since(text, events.last_origin(&Event::Leader(id)));
    finding.since = sets.since.as_ref().map(|origin| origin.time.clone());
    if let Some(reported) = metadata.image.rollback.deferred.get(&id) {
        finding.causes.extend(
            state
                .replicas
                .iter()
                .map(|broker| Fact::new(describe_report(*broker, reported))),
        );
        if (metadata.image.rollback.last).is_some_and(|last| last.min_isr_changed) {
            finding.causes.push(Fact::new(
                "all replicas are needed, because fewer than min.insync.replicas may have a committed record",
            ));
        }
        if has_undecided_divergence(reported) {
            finding.causes.push(Fact::new(
                "all replicas are needed, because two logs diverge above their high watermarks",
            ));
        }
        return;
    }
    finding.causes.push(sets);
    for broker in &state.replicas {
        finding
            .causes
            .extend(replicas::unavailability(metadata, state, *broker));
        if events.is_starting(*broker) && metadata.image.is_replica_online(state, *broker) {
            let text = format!(
                "broker {broker} has registered and has not finished starting; an unclean election waits for it for up to \
                 unclean.leader.election.wait.ms"
            );
            finding
                .causes
                .push(Fact::since(text, events.last_origin(&Event::Registered(*broker))));
        }
        if state.is_in_isr_or_elr(*broker) {
            continue;
        }
        let text = if complete_before_crash(state).any(|crashed| crashed == *broker) {
            format!(
                "broker {broker} had all committed records, but did not shut down cleanly or has lost a file"
            )
        } else {
            format!("broker {broker} is not eligible to lead, because it may lack committed records")
        };
        finding.causes.push(Fact::with_reason(
            text,
            events.last_origin(&Event::LostEligibility(id, *broker)),
        ));
    }
}

fn describe_report(id: BrokerId, reported: &ReportedLogs) -> String {
    match reported.get(&id) {
        None => format!("broker {id} has not reported its log"),
        Some(LogReport::Unreadable) => {
            format!("broker {id} could not read all of its logs, and may have this one")
        }
        Some(LogReport::Missing) => format!("broker {id} has no log of the partition"),
        Some(LogReport::Found(log)) if log.is_untrusted => format!(
            "broker {id} has a log up to offset {}, but is new or may have lost records, as in an unclean shutdown",
            log.log_end
        ),
        Some(LogReport::Found(log)) => format!("broker {id} has a log up to offset {}", log.log_end),
    }
}
