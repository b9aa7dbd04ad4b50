//! `millrace explain`: explains why a resource is in its current state, and the cheapest next step.

use std::time::Duration;

use clap::{Args, ValueEnum};
use ids::{BrokerId, PartitionIndex};
use metadata::explain::{self, EventIndex, Explanation, Finding, Health};
use metadata::feature::parse_level;
use metadata::image::Image;
use serde::Serialize;

use super::group::describe_group;
use super::options::{ControllerArgs, parse_partition};
use crate::cluster::errors::check_error;
use crate::cluster::metadata_history::{HistoryDepth, MetadataHistory};
use crate::cluster::quorum::Quorum;
use crate::cluster::{Cluster, coordinator};
use crate::error::CliError;
use crate::terminal::origin::OriginView;
use crate::terminal::table::pluralize;
use crate::terminal::{Style, escape_control, print, print_json};

/// Timeout for describing a group.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(5);

/// Options of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// The kind of resource; by default, the cluster's most severe problem is explained.
    #[arg(requires = "name")]
    kind: Option<ExplainKind>,
    /// The resource: a name, a partition as TOPIC-NUMBER, or a broker id.
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ExplainKind {
    Topic,
    Partition,
    Broker,
    Group,
    Feature,
}

/// An explanation in its output form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExplanationView {
    health: &'static str,
    state: FindingView,
    causes: Vec<FindingView>,
    next: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct FindingView {
    text: String,
    since: Option<OriginView>,
}

impl ExplanationView {
    fn new(quorum: &Quorum, mut explanation: Explanation) -> Self {
        if quorum.active().is_none() {
            let text = "no controller is active: this is the last committed state, and no broker is fenced and no \
             leader is elected until a controller is active";
            explanation.causes.insert(
                0,
                Finding {
                    text: text.to_owned(),
                    origin: None,
                },
            );
            explanation.next_step = Some(
                "start controllers until a majority is running; `millrace status` shows which are running"
                    .to_owned(),
            );
            explanation.health = explanation.health.max(Health::Degraded);
        }
        let view = |it: Finding| FindingView {
            since: it.origin.as_deref().map(OriginView::from),
            text: it.text,
        };
        Self {
            health: match explanation.health {
                Health::Healthy => "well",
                Health::Degraded => "degraded",
                Health::ReadOnly => "read-only",
                Health::Down => "down",
            },
            state: view(explanation.state),
            causes: explanation.causes.into_iter().map(view).collect(),
            next: explanation.next_step,
        }
    }

    /// Returns the state, one line per cause, and the next step.
    pub fn lines(&self) -> Vec<String> {
        let next = self
            .next
            .iter()
            .map(|next| format!("next: {}", escape_control(next)));
        std::iter::once(self.state.line())
            .chain(self.cause_lines())
            .chain(next)
            .collect()
    }

    /// Returns only the cause lines.
    pub fn cause_lines(&self) -> impl Iterator<Item = String> {
        self.causes.iter().map(|cause| format!("  - {}", cause.line()))
    }
}

impl FindingView {
    fn line(&self) -> String {
        let text = escape_control(&self.text);
        match &self.since {
            None => text,
            Some(it) if it.client_id.is_none() && it.host.is_none() => {
                format!("{text} [{}, offset {}]", it.time, it.offset)
            }
            Some(it) => format!("{text} [{}, offset {}, by {}]", it.time, it.offset, it.actor()),
        }
    }
}

async fn load_history(quorum: &Quorum) -> Result<(Image, EventIndex), CliError> {
    let mut trail = EventIndex::default();
    let image = MetadataHistory::open(quorum, HistoryDepth::Full)
        .await?
        .replay(|step| trail.record_step(step))
        .await?;
    Ok((image, trail))
}

/// Explains the cluster's most severe problem.
///
/// # Errors
/// Fails if no controller serves the metadata.
pub async fn explain_cluster(quorum: &Quorum) -> Result<ExplanationView, CliError> {
    let (image, trail) = load_history(quorum).await?;
    Ok(ExplanationView::new(quorum, explain::cluster(&image, &trail)))
}

/// Prints the explanation.
///
/// # Errors
/// Fails if no controller serves the metadata or the name is invalid.
pub async fn run(args: &ExplainArgs, style: Style) -> Result<(), CliError> {
    let quorum = args.at.quorum().await?;
    let view = match args.kind.zip(args.name.as_deref()) {
        None => explain_cluster(&quorum).await?,
        Some((kind, name)) => {
            ExplanationView::new(&quorum, explain_resource(args, &quorum, kind, name).await?)
        }
    };
    match style {
        Style::Json => print_json(&view),
        Style::Text => view.lines().iter().for_each(|line| print(line)),
    }
    Ok(())
}

async fn explain_resource(
    args: &ExplainArgs,
    quorum: &Quorum,
    kind: ExplainKind,
    name: &str,
) -> Result<Explanation, CliError> {
    let (image, trail) = &load_history(quorum).await?;
    let invalid = |reason: String| CliError::Usage(vec![reason]);
    match kind {
        ExplainKind::Topic => Ok(explain::topic(image, trail, name)),
        ExplainKind::Partition => {
            let (topic, index) = parse_partition(name).map_err(invalid)?;
            let Some(found) = image.topic_by_name(&topic) else {
                return Ok(explain::topic(image, trail, &topic));
            };
            let none = || {
                CliError::Failed(format!(
                    "topic {topic} has only partitions 0 to {}",
                    found.partitions.len() - 1
                ))
            };
            explain::partition(image, trail, found, PartitionIndex(index)).ok_or_else(none)
        }
        ExplainKind::Broker => {
            let id = name
                .trim()
                .parse()
                .map_err(|_| invalid(format!("{name:?} is not a valid broker id")))?;
            Ok(explain::broker(image, trail, BrokerId(id)))
        }
        ExplainKind::Group => explain_group(args, image, trail, name).await,
        ExplainKind::Feature => {
            let unknown = || invalid(parse_level(name, "").err().unwrap_or_default());
            explain::feature(image, trail, &quorum.supported_features(), name).ok_or_else(unknown)
        }
    }
}

/// The metadata identifies the group's coordinator, and the coordinator reports the rest.
async fn explain_group(
    args: &ExplainArgs,
    image: &Image,
    trail: &EventIndex,
    name: &str,
) -> Result<Explanation, CliError> {
    let found = image
        .topic_by_name(coordinator::OFFSETS_TOPIC)
        .and_then(|offsets| {
            let index = coordinator::partition_for(name, offsets.partitions.len().try_into().ok()?);
            explain::group(image, trail, name, offsets, PartitionIndex(index))
        });
    let mut explanation = found.ok_or_else(|| {
        CliError::Failed(format!(
            "no groups exist yet: the topic {} has not been created",
            coordinator::OFFSETS_TOPIC
        ))
    })?;
    if explanation.health == Health::Down {
        return Ok(explanation);
    }
    let query = async {
        let (group, _) = describe_group(
            &mut Cluster::connect(&args.at.bootstrap.conn_config()?).await?,
            name,
        )
        .await?;
        check_error(group.error_code, group.error_message.as_deref(), name).map(|()| group)
    };
    let (text, next) = match tokio::time::timeout(COORDINATOR_TIMEOUT, query).await {
        Ok(Ok(group)) => describe_group_state(&group.group_state, &pluralize(group.members.len(), "member")),
        Ok(Err(reason)) => (reason.to_string(), None),
        Err(_) => ("the group coordinator is not responding".to_owned(), None),
    };
    explanation.causes.push(Finding { text, origin: None });
    explanation.next_step = explanation.next_step.or(next.map(str::to_owned));
    Ok(explanation)
}

fn describe_group_state(state: &str, count: &str) -> (String, Option<&'static str>) {
    let (text, next) = match state {
        "Empty" | "Dead" => (
            "the group has no members, so nothing is being consumed".to_owned(),
            "start a consumer",
        ),
        "PreparingRebalance" => (
            format!("the group is rebalancing and waiting for its {count} to rejoin"),
            "wait: a dead member is removed after its session.timeout.ms, and a busy member after its \
             max.poll.interval.ms",
        ),
        "CompletingRebalance" => (
            format!(
                "the group is rebalancing, with {count} waiting for the group leader to assign partitions"
            ),
            "wait; if this persists, check the partition assignor of the group leader",
        ),
        other => {
            return (
                format!("the group is {other} with {count}; run `millrace group describe` to see the lag"),
                None,
            );
        }
    };
    (text, Some(next))
}
