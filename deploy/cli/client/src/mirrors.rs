//! Changes mirrors, and merges the brokers' reports on them.

use findings::Step;
use findings::rules::mirrors::{diverged_steps, is_recreation};
use std::collections::BTreeMap;

use cli_io::error::CliError;
use cli_io::terminal::list::join_first;
use grpc::v1::{MirrorPartitionReport, MirrorReport};
use metadata::mirror::{Mirror, MirrorAction, MirrorCommand, MirrorState};
use serde::Serialize;
use wire::messages::{AlterMirrorRequest, DescribeBrokerRequest, SyncMirrorRequest};

use super::client::Client;
use super::errors::check_write_error;
use super::fan_out::{BrokerFanOut, merge_lists};
use super::{broker_report, private_apis};

/// The message for a selection that matches no topic.
pub const EMPTY_SELECTION: &str = "no topic of the source is selected; --include takes a regular expression that must match the whole \
    name, such as 'orders.*', and the principal needs Describe on the topics";

/// One mirror, as all brokers report it.
#[derive(Debug, Clone, Serialize)]
pub struct MirrorView {
    pub name: String,
    pub state: &'static str,
    /// The source's `bootstrap.servers`.
    pub source: String,
    pub source_cluster_id: String,
    /// The reasons why topics, configs, ACLs or committed offsets do not follow, or the view is incomplete.
    pub problems: Vec<String>,
    /// The number of the source's groups that have offsets in these topics.
    pub groups: u32,
    /// The groups that have members at the source.
    pub active_source_groups: Vec<String>,
    /// The groups that have members or newer offsets in this cluster, so that the source's are not copied.
    pub local_groups: Vec<String>,
    /// Some of the ACLs that the source lacks, and that stay because the mirror has not added them.
    pub local_acls: Vec<String>,
    /// Sorted by topic and partition.
    pub partitions: Vec<MirroredPartition>,
    /// The mirror was promoted with force.
    pub was_forced: bool,
    /// Without its secrets.
    #[serde(skip)]
    pub mirror: Mirror,
    /// For each broker, a checksum of the source's committed offsets. Empty for a broker that did not sync on request.
    #[serde(skip)]
    pub offset_checksums: Vec<Option<u64>>,
}

/// The progress of one partition. Unknown values are `None`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MirroredPartition {
    pub topic: String,
    pub partition: i32,
    pub log_start: Option<i64>,
    pub high_watermark: Option<i64>,
    /// The high watermark at the promotion.
    pub promoted_at: Option<i64>,
    pub source_start: Option<i64>,
    /// The source's high watermark.
    pub source_end: Option<i64>,
    pub lag_records: Option<u64>,
    /// The time since the partition last had all of the source's records.
    pub lag_ms: Option<u64>,
    pub problem: Option<String>,
    /// The problem is permanent.
    pub stopped: bool,
    /// The partition may have missed a tombstone at or after this offset.
    pub stale_from: Option<i64>,
    pub writable: bool,
    pub open_transaction: bool,
}

impl MirroredPartition {
    fn from_report(report: MirrorPartitionReport) -> Self {
        Self {
            topic: report.topic,
            partition: report.partition,
            log_start: Some(report.log_start),
            high_watermark: Some(report.high_watermark),
            promoted_at: None,
            source_start: report.source_end.map(|_| report.source_start),
            source_end: report.source_end,
            // A partition that has not compared its log with the source's may have other records.
            lag_records: report.lag.filter(|lag| report.is_verified || *lag > 0),
            lag_ms: report.lag_ms,
            problem: report.problem,
            stopped: report.is_stopped,
            stale_from: report.stale_from,
            writable: report.is_writable,
            open_transaction: report.has_open_transaction,
        }
    }

    /// Returns true if only a new copy can make the partition equal to the source's.
    pub fn needs_recopy(&self) -> bool {
        self.stopped || self.stale_from.is_some()
    }

    /// Returns true if the source has another topic with this name, so that only the whole topic can be copied again.
    pub fn is_recreated(&self) -> bool {
        self.problem.as_deref().is_some_and(is_recreation)
    }

    /// Returns `TOPIC-PARTITION`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

/// The totals of some partitions.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct MirrorLag {
    /// `None` if the lag of a partition is unknown.
    pub lag_records: Option<u64>,
    pub lag_seconds: Option<u64>,
    /// The share of the source's offsets that are mirrored.
    pub percent_copied: Option<u64>,
}

impl MirrorLag {
    /// Adds up these partitions.
    pub fn of(partitions: &[MirroredPartition]) -> Self {
        let sum = |value: fn(&MirroredPartition) -> Option<u64>| {
            partitions
                .iter()
                .map(|partition| value(partition).map(u128::from))
                .sum::<Option<u128>>()
        };
        let lag = sum(|partition| partition.lag_records);
        let total = sum(|partition| u64::try_from(partition.source_end? - partition.source_start?).ok());
        let percent = lag.zip(total).map(|(lag, total)| {
            (100 * total.saturating_sub(lag))
                .checked_div(total)
                .unwrap_or(100)
        });
        Self {
            lag_records: lag.and_then(|records| records.try_into().ok()),
            lag_seconds: partitions
                .iter()
                .filter_map(|partition| partition.lag_ms)
                .max()
                .map(|millis| millis / 1000),
            percent_copied: percent.and_then(|percent| percent.try_into().ok()),
        }
    }
}

impl MirrorView {
    /// Returns true if every broker has just compared the mirror with its source, and has found no topic to copy.
    pub fn selects_nothing(&self) -> bool {
        self.partitions.is_empty() && self.problems.is_empty() && !self.offset_checksums.contains(&None)
    }

    /// Returns the partitions of each topic.
    pub fn topics(&self) -> impl Iterator<Item = &[MirroredPartition]> {
        self.partitions.chunk_by(|one, next| one.topic == next.topic)
    }

    /// Returns the problems of the partitions. Those with the same cause share a line.
    pub fn partition_problems(&self) -> Vec<String> {
        let mut by_cause: BTreeMap<(&String, bool), Vec<&MirroredPartition>> = BTreeMap::new();
        for partition in &self.partitions {
            if let Some(problem) = &partition.problem {
                by_cause
                    .entry((problem, partition.stopped))
                    .or_default()
                    .push(partition);
            }
        }
        let mut lines = Vec::new();
        for ((cause, is_stopped), all) in by_cause {
            let mut line = join_first(all.iter().map(|partition| partition.name()), 1);
            if is_stopped {
                line += " stopped";
            }
            line += &format!(": {cause}");
            if all[0].needs_recopy() {
                line += &format!(
                    "; {}",
                    Step::join(&diverged_steps(&self.name, &all[0].topic, cause))
                );
            }
            lines.push(line);
        }
        lines
    }
}

/// Sends a command to a broker.
///
/// # Errors
/// The cluster rejects it, or the broker's release has no mirrors.
pub async fn alter(client: &mut Client, mirror: &str, action: MirrorAction) -> Result<(), CliError> {
    let command = MirrorCommand {
        mirror: mirror.to_owned(),
        source_cluster_id: String::new(),
        action,
    };
    let request = AlterMirrorRequest {
        command: command.encode(),
    };
    let response = private_apis::call(client, &request, None).await?;
    let result = response.ok_or_else(|| {
        CliError::Failed(format!(
            "{} has no mirrors; pass a Millrace broker of this release to --bootstrap",
            client.address()
        ))
    })?;
    check_write_error(
        result.error_code,
        result.error_message.as_deref(),
        &format!("mirror {mirror}"),
    )
}

/// Asks every broker for its mirrors. Each first compares the mirror named `sync` with its source.
///
/// # Errors
/// No broker reports.
pub async fn describe(brokers: &mut BrokerFanOut, sync: Option<&str>) -> Result<Vec<MirrorView>, CliError> {
    let request = DescribeBrokerRequest {
        include_mirror_partitions: true,
        ..Default::default()
    };
    let query = async |_, client: &mut Client| {
        // A client that may not sync still gets the state of the last round.
        if let Some(mirror) = sync.map(str::to_owned)
            && let Some(response) = private_apis::call(client, &SyncMirrorRequest { mirror }, None).await?
            && let Some(report) = broker_report::decode(response.error_code, response.report)
        {
            return Ok(report.mirrors);
        }
        let report = broker_report::request(client, &request).await?;
        report.map(|report| report.mirrors).ok_or_else(|| {
            CliError::Failed("it sends no report; mirrors need Describe on a Millrace cluster".to_owned())
        })
    };
    brokers.forget_unreachable();
    let live = brokers.cluster.metadata(&[]).await?.brokers;
    let ids = live.iter().map(|broker| broker.node_id);
    let (reports, mut failures) = merge_lists(brokers.call_each(ids, query).await);
    let mut by_name = BTreeMap::<String, Vec<MirrorReport>>::new();
    for report in reports {
        by_name.entry(report.name.clone()).or_default().push(report);
    }
    if failures.len() == live.len() {
        return Err(CliError::Failed(
            failures
                .pop()
                .unwrap_or_else(|| "no broker is available".to_owned()),
        ));
    }
    by_name
        .into_iter()
        .map(|(name, reports)| merge(name, reports, &failures, live.len()))
        .collect()
}

/// Like [`describe`], for one mirror.
///
/// # Errors
/// There is no such mirror.
pub async fn describe_one(
    brokers: &mut BrokerFanOut,
    name: &str,
    syncs: bool,
) -> Result<MirrorView, CliError> {
    let found = describe(brokers, syncs.then_some(name))
        .await?
        .into_iter()
        .find(|mirror| mirror.name == name);
    found.ok_or_else(|| {
        CliError::Failed(format!(
            "there is no mirror {name:?}; `millrace mirror status` lists the mirrors"
        ))
    })
}

fn merge(
    name: String,
    reports: Vec<MirrorReport>,
    failures: &[String],
    brokers: usize,
) -> Result<MirrorView, CliError> {
    let mirror = Mirror::decode(&reports[0].mirror)
        .map_err(|error| CliError::Failed(format!("mirror {name}: {error}")))?;
    let mut view = MirrorView {
        name,
        state: mirror.state.name(),
        source: mirror.settings.bootstrap().to_owned(),
        source_cluster_id: mirror.source_cluster_id.clone(),
        problems: failures.to_vec(),
        groups: 0,
        active_source_groups: Vec::new(),
        local_groups: Vec::new(),
        local_acls: Vec::new(),
        partitions: Vec::new(),
        was_forced: reports.iter().any(|report| report.was_forced),
        offset_checksums: vec![None; brokers - reports.len()],
        mirror,
    };
    let mut partitions = BTreeMap::new();
    let mut promotion_offsets = BTreeMap::new();
    for topic in reports.iter().flat_map(|report| &report.topics) {
        let known = (0..)
            .zip(&topic.promotion_offsets)
            .filter(|(_, offset)| **offset >= 0);
        promotion_offsets.extend(known.map(|(index, offset)| ((topic.name.clone(), index), *offset)));
        let indexes = 0..i32::try_from(topic.partitions).unwrap_or(0);
        partitions.extend(indexes.map(|index| ((topic.name.clone(), index), None)));
    }
    for report in reports {
        view.problems.extend(report.problems);
        view.groups += report.groups;
        view.active_source_groups.extend(report.active_source_groups);
        view.local_groups.extend(report.local_groups);
        view.local_acls.extend(report.local_acls);
        view.offset_checksums
            .push(report.is_synced.then_some(report.group_offsets_checksum));
        partitions.extend(
            report
                .partitions
                .into_iter()
                .map(|partition| ((partition.topic.clone(), partition.partition), Some(partition))),
        );
    }
    let is_promoted = view.mirror.state == MirrorState::Promoted;
    let unreported = |(topic, partition)| MirroredPartition {
        topic,
        partition,
        problem: (!is_promoted).then(|| "no leader in this cluster reports the partition".to_owned()),
        ..MirroredPartition::default()
    };
    let merged = partitions
        .into_iter()
        .map(|(key, report)| report.map_or_else(|| unreported(key), MirroredPartition::from_report));
    view.partitions = merged.collect();
    for partition in &mut view.partitions {
        partition.promoted_at = promotion_offsets.remove(&(partition.topic.clone(), partition.partition));
    }
    sort_lists(&mut view);
    Ok(view)
}

/// Several brokers may report the same item.
fn sort_lists(view: &mut MirrorView) {
    for list in [
        &mut view.problems,
        &mut view.active_source_groups,
        &mut view.local_groups,
        &mut view.local_acls,
    ] {
        list.sort();
        list.dedup();
    }
}
