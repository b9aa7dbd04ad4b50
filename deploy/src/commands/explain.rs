//! `millrace explain`: why something is as it is, and the cheapest next step.

use std::time::Duration;

use clap::{Args, ValueEnum};
use ids::{BrokerId, PartitionIndex};
use metadata::explain::{self, EventIndex, Explanation, Finding, Health};
use metadata::feature::parse_level;
use metadata::image::Image;
use serde::Serialize;

use super::group::described;
use super::options::{AtControllers, partition_name};
use crate::cluster::past::{Depth, Past};
use crate::cluster::quorum::Quorum;
use crate::cluster::refusal::refuse;
use crate::cluster::{Cluster, coordinator};
use crate::outcome::Failure;
use crate::terminal::origin::OriginView;
use crate::terminal::table::counted;
use crate::terminal::{Style, printable, say, say_json};

/// How long a coordinator may take to tell of a group.
const PATIENCE: Duration = Duration::from_secs(5);

/// Options of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    at: AtControllers,
    /// What; left out, whatever is worst in the cluster.
    #[arg(requires = "name")]
    kind: Option<Kind>,
    /// Which: a name, TOPIC-NUMBER of a partition, or the id of a broker.
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    Topic,
    Partition,
    Broker,
    Group,
    Feature,
}

/// An explanation, as it is told.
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
    fn of(quorum: &Quorum, mut told: Explanation) -> Self {
        if quorum.active().is_none() {
            let text = "no controller is active: this is the last that was decided, and nobody is fenced or elected meanwhile";
            told.causes.insert(
                0,
                Finding {
                    text: text.to_owned(),
                    origin: None,
                },
            );
            told.next_step =
                Some("start controllers until most of them run; `millrace status` shows which do".to_owned());
            told.health = told.health.max(Health::Degraded);
        }
        let view = |it: Finding| FindingView {
            since: it.origin.as_deref().map(OriginView::from),
            text: it.text,
        };
        Self {
            health: match told.health {
                Health::Healthy => "well",
                Health::Degraded => "degraded",
                Health::ReadOnly => "read-only",
                Health::Down => "down",
            },
            state: view(told.state),
            causes: told.causes.into_iter().map(view).collect(),
            next: told.next_step,
        }
    }

    /// The state, a line for each cause, and the step.
    pub fn lines(&self) -> Vec<String> {
        let next = self.next.iter().map(|next| format!("next: {}", printable(next)));
        std::iter::once(self.state.line())
            .chain(self.cause_lines())
            .chain(next)
            .collect()
    }

    /// The causes alone.
    pub fn cause_lines(&self) -> impl Iterator<Item = String> {
        self.causes.iter().map(|cause| format!("  - {}", cause.line()))
    }
}

impl FindingView {
    fn line(&self) -> String {
        let text = printable(&self.text);
        match &self.since {
            None => text,
            Some(it) if it.client_id.is_none() && it.host.is_none() => {
                format!("{text} [{}, offset {}]", it.time, it.offset)
            }
            Some(it) => format!("{text} [{}, offset {}, by {}]", it.time, it.offset, it.who()),
        }
    }
}

async fn look_back(quorum: &Quorum) -> Result<(Image, EventIndex), Failure> {
    let mut trail = EventIndex::default();
    let image = Past::open(quorum, Depth::History)
        .await?
        .walk(|step| trail.record_step(step))
        .await?;
    Ok((image, trail))
}

/// What is worst in a cluster.
///
/// # Errors
/// When no controller tells its metadata.
pub async fn of_cluster(quorum: &Quorum) -> Result<ExplanationView, Failure> {
    let (image, trail) = look_back(quorum).await?;
    Ok(ExplanationView::of(quorum, explain::cluster(&image, &trail)))
}

/// Explains.
///
/// # Errors
/// When no controller tells its metadata, or the name names nothing.
pub async fn run(args: &ExplainArgs, style: Style) -> Result<(), Failure> {
    let quorum = args.at.quorum().await?;
    let view = match args.kind.zip(args.name.as_deref()) {
        None => of_cluster(&quorum).await?,
        Some((kind, name)) => ExplanationView::of(&quorum, of_one(args, &quorum, kind, name).await?),
    };
    match style {
        Style::Json => say_json(&view),
        Style::Text => view.lines().iter().for_each(|line| say(line)),
    }
    Ok(())
}

async fn of_one(args: &ExplainArgs, quorum: &Quorum, kind: Kind, name: &str) -> Result<Explanation, Failure> {
    let (image, trail) = &look_back(quorum).await?;
    let wrong = |why: String| Failure::Usage(vec![why]);
    match kind {
        Kind::Topic => Ok(explain::topic(image, trail, name)),
        Kind::Partition => {
            let (topic, index) = partition_name(name).map_err(wrong)?;
            let Some(found) = image.topic_by_name(&topic) else {
                return Ok(explain::topic(image, trail, &topic));
            };
            let none = || {
                Failure::Refused(format!(
                    "{topic} has partitions 0 to {}",
                    found.partitions.len() - 1
                ))
            };
            explain::partition(image, trail, found, PartitionIndex(index)).ok_or_else(none)
        }
        Kind::Broker => {
            let id = name
                .trim()
                .parse()
                .map_err(|_| wrong(format!("{name:?} is not the id of a broker")))?;
            Ok(explain::broker(image, trail, BrokerId(id)))
        }
        Kind::Group => of_group(args, image, trail, name).await,
        Kind::Feature => {
            let unknown = || wrong(parse_level(name, "").err().unwrap_or_default());
            explain::feature(image, trail, &quorum.releases(), name).ok_or_else(unknown)
        }
    }
}

/// The metadata says who coordinates it, and that one the rest.
async fn of_group(
    args: &ExplainArgs,
    image: &Image,
    trail: &EventIndex,
    name: &str,
) -> Result<Explanation, Failure> {
    let found = image.topic_by_name(coordinator::OFFSETS).and_then(|offsets| {
        let index = coordinator::partition_of(name, offsets.partitions.len().try_into().ok()?);
        explain::group(image, trail, name, offsets, PartitionIndex(index))
    });
    let mut told = found
        .ok_or_else(|| Failure::Refused(format!("there is no group yet, nor {}", coordinator::OFFSETS)))?;
    if told.health == Health::Down {
        return Ok(told);
    }
    let asking = async {
        let (group, _) = described(&mut Cluster::connect(&args.at.bootstrap.access()?).await?, name).await?;
        refuse(group.error_code, group.error_message.as_deref(), name).map(|()| group)
    };
    let (text, next) = match tokio::time::timeout(PATIENCE, asking).await {
        Ok(Ok(group)) => members(&group.group_state, &counted(group.members.len(), "member")),
        Ok(Err(why)) => (why.to_string(), None),
        Err(_) => ("its coordinator does not answer".to_owned(), None),
    };
    told.causes.push(Finding { text, origin: None });
    told.next_step = told.next_step.or(next.map(str::to_owned));
    Ok(told)
}

fn members(state: &str, count: &str) -> (String, Option<&'static str>) {
    let (text, next) = match state {
        "Empty" | "Dead" => (
            "it has no members, so nobody reads for it".to_owned(),
            "start a consumer",
        ),
        "PreparingRebalance" => (
            format!("it rebalances, and waits for all of its {count} to join again"),
            "wait: a member that is gone is given up after its session.timeout.ms, a busy one after its max.poll.interval.ms",
        ),
        "CompletingRebalance" => (
            format!("it rebalances, and its {count} wait for their leader to assign partitions"),
            "wait; if it stays so, look at the assignor of the leading member",
        ),
        other => {
            return (
                format!("it is {other} with {count}; `millrace group describe` shows their lag"),
                None,
            );
        }
    };
    (text, Some(next))
}
