//! `millrace mirror promote`.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::fan_out::BrokerFanOut;
use cli_client::mirrors::{self, MirrorLag, MirrorView, MirroredPartition};
use cli_client::permissions;
use cli_client::retry::Retry;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use cli_io::terminal::list::first_lines;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_time;
use cli_io::terminal::{Style, eprint, print_result};
use host::{Clock as _, OsClock};
use ids::{Moment, Offset};
use metadata::mirror::{MirrorAction, MirrorState};
use metadata::schema_registry::SCHEMAS_TOPIC;
use metadata::security::Operation;
use serde::Serialize;

use super::args::{PromoteArgs, connect};
use super::differences::{self, Difference, Kind};
use super::effective_configs::describe_topics;
use super::source::check_cluster_id;
use crate::schema::skip_ids;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A forced promotion waits this long for the last committed offsets of a source that may be gone.
const FORCED_SYNC_TIMEOUT: Duration = Duration::from_secs(3);
const WRITABLE_TIMEOUT: Duration = Duration::from_secs(30);
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(60);
const LISTED_MAX: usize = 20;

/// The result of the command.
#[derive(Serialize)]
struct Promotion {
    name: String,
    promoted: bool,
    /// What a forced promotion has not waited for.
    may_be_missing: Vec<String>,
    /// The partitions in which open transactions are aborted.
    aborted_transactions_in: Vec<String>,
    active_source_groups: Vec<String>,
    differences: Vec<Difference>,
    /// The state just before the promotion. A repeated promotion has the high watermarks of the first.
    partitions: Vec<MirroredPartition>,
}

pub(super) async fn run(args: &PromoteArgs, style: Style) -> Result<(), CliError> {
    let name = &args.mirror.name;
    // A mistake in the file must show before the promotion.
    args.source.conn_config("")?;
    let mut brokers = connect(&args.mirror.bootstrap).await?;
    let mut view = mirrors::describe_one(&mut brokers, name, false).await?;
    if args.dry_run {
        permissions::check_cluster(brokers.cluster.any(), Operation::Alter).await?;
    }
    let mut may_be_missing = Vec::new();
    if view.mirror.state != MirrorState::Promoted && args.force {
        let synced = tokio::time::timeout(
            FORCED_SYNC_TIMEOUT,
            mirrors::describe_one(&mut brokers, name, true),
        )
        .await;
        view = synced.unwrap_or(Ok(view))?;
        may_be_missing = losses(&view, OsClock::new().wall().0);
    } else if view.mirror.state != MirrorState::Promoted {
        view = wait_until_ready(&mut brokers, args).await?;
    } else {
        // The present offsets would be taken for those of the promotion.
        for partition in &mut view.partitions {
            partition.high_watermark = partition.promoted_at;
        }
        if view.was_forced {
            may_be_missing = losses(&view, OsClock::new().wall().0);
        }
    }
    if !args.dry_run {
        mirrors::alter(brokers.cluster.any(), name, promote_action(&view, args.force)).await?;
        wait_until_writable(&mut brokers, name).await?;
    }
    let has_schemas = view
        .partitions
        .iter()
        .any(|partition| partition.topic == SCHEMAS_TOPIC);
    if has_schemas && args.force && view.mirror.state != MirrorState::Promoted {
        may_be_missing.insert(0, skip_schema_ids(&mut brokers, args).await);
    }
    // The topics are writable already, so the comparison adds nothing to the downtime.
    let differences = list_differences(&mut brokers, &view, args).await;
    let open = view
        .partitions
        .iter()
        .filter(|partition| partition.open_transaction && !partition.writable);
    let promotion = Promotion {
        name: name.clone(),
        promoted: !args.dry_run || view.mirror.state == MirrorState::Promoted,
        may_be_missing,
        aborted_transactions_in: open.map(MirroredPartition::name).collect(),
        differences,
        active_source_groups: view.active_source_groups,
        partitions: view.partitions,
    };
    print_result(style, &promotion, promotion.render());
    Ok(())
}

/// Returns the line about schemas. The registry also skips IDs by itself, but only while the promoted mirror is not deleted.
async fn skip_schema_ids(brokers: &mut BrokerFanOut, args: &PromoteArgs) -> String {
    let missing = "the newest schemas, whose IDs running producers may still write";
    if args.dry_run {
        return format!("{missing}; new schema IDs would skip a range");
    }
    match skip_ids::skip(&mut Registry(brokers.cluster.any()), "").await {
        Ok(Some(skipped)) => format!("{missing}; new schema IDs start at {}", skipped.next_id),
        Ok(None) => format!(
            "{missing}; these brokers give those schema IDs out again, unless they are upgraded first"
        ),
        Err(error) => format!("{missing}; run `millrace schema skip-ids` once the registry works ({error})"),
    }
}

fn promote_action(view: &MirrorView, is_forced: bool) -> MirrorAction {
    let mut offsets = BTreeMap::new();
    for partitions in view.topics() {
        let ends = partitions
            .iter()
            .map(|partition| partition.high_watermark.map(Offset));
        offsets.insert(partitions[0].topic.clone(), ends.collect());
    }
    MirrorAction::Promote(metadata::mirror::Promotion { is_forced, offsets })
}

/// A source that cannot be reached does not fail the promotion.
async fn list_differences(
    brokers: &mut BrokerFanOut,
    view: &MirrorView,
    args: &PromoteArgs,
) -> Vec<Difference> {
    let timeout = if args.force {
        FORCED_SYNC_TIMEOUT
    } else {
        COMPARISON_TIMEOUT
    };
    let compared = tokio::time::timeout(timeout, compare_clusters(brokers, view, args)).await;
    let compared =
        compared.unwrap_or_else(|_| Err(CliError::Failed("the source does not respond in time".to_owned())));
    let mut differences = compared.unwrap_or_else(|error| {
        let reason = format!(
            "{error}; a repeated `millrace mirror promote {}` checks them too",
            view.name
        );
        vec![Difference::unchecked(
            "configs, groups, ACLs, users and quotas",
            reason,
        )]
    });
    if view.mirror.state != MirrorState::Running {
        let reason = format!("the mirror is {}", view.state);
        differences.push(Difference::unchecked(
            "which groups keep their own offsets",
            reason,
        ));
    }
    if !view.local_groups.is_empty() {
        differences.push(Difference {
            kind: Kind::Group,
            names: view.local_groups.clone(),
            description: "the group has members or newer offsets here, and keeps its own".to_owned(),
        });
    }
    differences
}

async fn compare_clusters(
    brokers: &mut BrokerFanOut,
    view: &MirrorView,
    args: &PromoteArgs,
) -> Result<Vec<Difference>, CliError> {
    let settings = &view.mirror.settings;
    if let Some(protocol) = settings.security_protocol()
        && args.source.source_config.is_none()
    {
        return Err(CliError::Failed(format!(
            "the source uses {protocol}, so this needs --source-config"
        )));
    }
    let mut source =
        BrokerFanOut::connect(&args.source.conn_config(&view.source)?, COMPARISON_TIMEOUT).await?;
    check_cluster_id(&mut source.cluster, view).await?;
    let topics: Vec<String> = view
        .topics()
        .map(|partitions| partitions[0].topic.clone())
        .collect();
    let described = describe_topics(&mut brokers.cluster, &topics).await?;
    let copies = described
        .into_iter()
        .map(|(name, configs)| (name, configs.ok()))
        .collect();
    differences::list(&mut source, brokers, settings, &copies).await
}

/// Returns a view without lag that equals one from at least the quiet period before.
async fn wait_until_ready(brokers: &mut BrokerFanOut, args: &PromoteArgs) -> Result<MirrorView, CliError> {
    let clock = OsClock::new();
    let name = &args.mirror.name;
    let mut retry = Retry::every(POLL_INTERVAL)
        .with_timeout(args.timeout)
        .with_progress();
    let mut first: Option<(Moment, MirrorView)> = None;
    loop {
        let started = clock.now();
        let view = mirrors::describe_one(brokers, name, true).await?;
        check_can_catch_up(&view)?;
        // Only a problem can mean that the source is lost. Forcing a promotion in spite of a lag would lose records.
        let has_problems = !view.problems.is_empty() || !view.partition_problems().is_empty();
        let reason = match (blocker(&view), first.take()) {
            (Some(reason), _) => reason,
            (None, Some((since, before))) if args.quiet_period <= started.since(since) => {
                match source_change(&before, &view) {
                    Some(reason) => reason,
                    None => return Ok(view),
                }
            }
            (None, _) => {
                first = Some((clock.now(), view));
                tokio::time::sleep(args.quiet_period).await;
                continue;
            }
        };
        if retry.is_exhausted() {
            let advice = if has_problems {
                "if the source is lost, use --force"
            } else {
                "then try again, or raise --timeout"
            };
            return Err(CliError::Failed(format!(
                "mirror {name} was not promoted: {reason}; {advice}"
            )));
        }
        retry.report_waiting(&reason);
        retry.backoff().await;
    }
}

fn check_can_catch_up(view: &MirrorView) -> Result<(), CliError> {
    let name = &view.name;
    let reason = if view.mirror.state != MirrorState::Running {
        format!(
            "it is {}; `millrace mirror resume {name}` continues a paused mirror",
            view.state
        )
    } else if view.partitions.iter().any(MirroredPartition::needs_recopy) {
        let problems = view.partition_problems().into_iter().take(LISTED_MAX);
        problems.collect::<Vec<_>>().join(". ")
    } else if view.selects_nothing() {
        mirrors::EMPTY_SELECTION.to_owned()
    } else {
        return Ok(());
    };
    Err(CliError::Failed(format!(
        "mirror {name} was not promoted: {reason}"
    )))
}

fn blocker(view: &MirrorView) -> Option<String> {
    let problem = view
        .problems
        .first()
        .cloned()
        .or_else(|| view.partition_problems().into_iter().next());
    problem.or_else(|| match MirrorLag::of(&view.partitions).lag_records {
        _ if view.offset_checksums.contains(&None) => Some(
            "a broker has not compared the mirror with its source; a promotion needs Alter on the cluster"
                .to_owned(),
        ),
        Some(0) => None,
        Some(lag) => Some(format!(
            "the mirror is {} behind; stop the producers at the source",
            pluralize(lag, "record")
        )),
        None => Some("some partitions have not reached the source yet".to_owned()),
    })
}

fn source_change(before: &MirrorView, after: &MirrorView) -> Option<String> {
    let end = |partition: &MirroredPartition| (partition.name(), partition.source_end);
    let mut pairs = before.partitions.iter().zip(&after.partitions);
    if before.partitions.len() != after.partitions.len() {
        Some("the source has new partitions".to_owned())
    } else if let Some((_, written)) = pairs.find(|(one, other)| end(one) != end(other)) {
        Some(format!(
            "the source still gets records in {}; stop its producers",
            written.name()
        ))
    } else {
        (before.offset_checksums != after.offset_checksums)
            .then(|| "groups still commit new offsets at the source; stop their consumers".to_owned())
    }
}

/// Describes what the mirror may lack, because the source could not confirm that it has everything.
fn losses(view: &MirrorView, now_ms: i64) -> Vec<String> {
    let is_synced = !view.offset_checksums.contains(&None) && view.problems.is_empty();
    let uncertain = view
        .partitions
        .iter()
        .filter(|partition| !is_synced || partition.problem.is_some() || partition.lag_records != Some(0));
    let describe = |partition: &MirroredPartition| {
        let from = partition
            .high_watermark
            .map_or_else(|| "its log end".to_owned(), |end| format!("offset {end}"));
        let known = partition
            .lag_records
            .filter(|lag| *lag > 0)
            .map(|lag| format!(", at least {lag}"));
        let since = partition.lag_ms.map(|lag| {
            format!(
                ", written after {}",
                format_time(now_ms.saturating_sub_unsigned(lag))
            )
        });
        let stop = match &partition.problem {
            Some(cause) if partition.needs_recopy() => Some(format!(" ({cause})")),
            _ => None,
        };
        format!(
            "{}: records from {from} on{}",
            partition.name(),
            String::from_iter([known, since, stop].into_iter().flatten())
        )
    };
    let others = (!is_synced)
        .then(|| "the latest offset commits, topics and configs; consumers may repeat records".to_owned());
    others.into_iter().chain(uncertain.map(describe)).collect()
}

async fn wait_until_writable(brokers: &mut BrokerFanOut, name: &str) -> Result<(), CliError> {
    let is_pending = |view: &Result<MirrorView, CliError>| {
        view.as_ref().is_ok_and(|view| {
            view.partitions
                .iter()
                .any(|partition| partition.high_watermark.is_some() && !partition.writable)
        })
    };
    let retry = Retry::every(Duration::from_millis(20)).with_timeout(WRITABLE_TIMEOUT);
    let view = retry
        .poll_while(
            async || mirrors::describe_one(brokers, name, false).await,
            is_pending,
        )
        .await?;
    if let Some(it) = view.partitions.iter().find(|partition| !partition.writable) {
        eprint(&format!(
            "{} is not writable yet; `millrace status` shows the state of its leader",
            it.name()
        ));
    }
    Ok(())
}

impl Promotion {
    fn render(&self) -> Vec<String> {
        let partitions = pluralize(self.partitions.len(), "partition");
        let mut lines = vec![if self.promoted {
            format!(
                "mirror {} is promoted, with {partitions}; its topics are writable",
                self.name
            )
        } else {
            format!("mirror {} would be promoted, with {partitions}", self.name)
        }];
        let differences = self.differences.iter().map(Difference::render).collect();
        let lists = [
            ("may be missing", &self.may_be_missing),
            ("open transactions are aborted in", &self.aborted_transactions_in),
            (
                "these groups still have members at the source, whose further commits are not copied",
                &self.active_source_groups,
            ),
            ("differences from the source", &differences),
        ];
        for (heading, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
            lines.push(format!("{heading}:"));
            let listed = first_lines(items.iter().cloned(), LISTED_MAX, "; --json lists all");
            lines.extend(listed.iter().map(|item| format!("  {item}")));
        }
        lines
    }
}
