//! Collects the problems that `millrace explain` and `millrace status` find, and sums them up in one verdict.

use cli_admin::explain::controllers::explain_quorum;
use cli_admin::explain::group::finding;
use cli_admin::loss;
use cli_admin::status::view::StatusView;
use cli_io::terminal::table::pluralize;
use metadata_history::explain::{self, Explanation, Health};

use crate::monitor::state::MetadataState;
use crate::request::ClusterView;

/// More problems of one kind are only counted.
const LISTED_MAX: usize = 10;

/// The state of the cluster as far as the user may see it.
#[derive(Debug)]
pub struct Assessment {
    pub health: Health,
    pub title: &'static str,
    pub summary: String,
    /// Causes come before their consequences.
    pub problems: Vec<Explanation>,
}

impl Assessment {
    /// Returns `None` before the first status has arrived.
    pub fn new(view: &ClusterView<'_>) -> Option<Self> {
        let state = &view.state;
        let status = view.state.status.current();
        if status.is_none() && state.status.error.is_none() {
            return None;
        }
        let has_brokers = status.is_some_and(|status| status.broker_responded);
        let quorum = status.and_then(|status| status.quorum.as_ref());
        let partitions = state
            .metadata
            .value
            .as_ref()
            .map(|metadata| explain_partitions(view, metadata));
        let mut problems = Vec::from_iter((!has_brokers).then(|| no_broker(view)));
        problems.extend(
            quorum
                .map(explain_quorum)
                .filter(|explanation| explanation.health != Health::Healthy),
        );
        problems.extend(state.metadata.value.iter().flat_map(explain_brokers));
        let mut messages =
            status.map_or_else(Vec::new, |status| status_messages(status, partitions.is_some()));
        let has_node_problems = !problems.is_empty() || !messages.is_empty();
        if !view.access.sees_everything(state) && !messages.is_empty() {
            let count = pluralize(messages.len(), "problem");
            messages = vec![format!(
                "{count} can be shown only to users who may describe all topics"
            )];
        }
        problems.extend(limited(
            messages
                .into_iter()
                .map(|text| problem(Health::Degraded, text, None))
                .collect(),
        ));
        if let Some(status) = status
            && view.access.sees_everything(state)
        {
            let losses = status.loss_lines().into_iter();
            problems.extend(losses.map(|text| problem(Health::Degraded, text, Some(loss::NEXT_STEP))));
        }
        if !view.access.sees_cluster() {
            problems.clear();
        }
        let partition_health = partitions
            .as_ref()
            .map_or_else(|| status_health(view), |explanation| explanation.health);
        let (health, title) = verdict(status, partition_health, has_node_problems);
        let summary = summary(
            partitions.as_ref(),
            health,
            has_brokers && state.metadata.error.is_none(),
        );
        problems.extend(partitions.filter(|explanation| explanation.health != Health::Healthy));
        Some(Self {
            health,
            title,
            summary,
            problems,
        })
    }
}

fn verdict(
    status: Option<&StatusView>,
    partitions: Health,
    has_node_problems: bool,
) -> (Health, &'static str) {
    let Some(status) = status.filter(|status| status.broker_responded) else {
        return (Health::Down, "No broker responds");
    };
    let lacks_leader = status
        .quorum
        .as_ref()
        .is_some_and(|quorum| quorum.leader.is_none());
    match partitions {
        Health::Down => (Health::Down, "Some partitions are unavailable"),
        Health::ReadOnly => (Health::ReadOnly, "Some partitions reject writes"),
        _ if lacks_leader => (Health::Down, "No controller is active"),
        _ if !status.outages().is_empty() => (Health::Down, "Some requests fail"),
        Health::Healthy if !has_node_problems => (Health::Healthy, "Healthy"),
        _ => (Health::Degraded, "Degraded"),
    }
}

fn summary(partitions: Option<&Explanation>, health: Health, is_current: bool) -> String {
    match partitions.map(|explanation| &explanation.state.text) {
        None if health == Health::Healthy => "`millrace status` finds no problem.".to_owned(),
        None => "`millrace status` finds problems.".to_owned(),
        Some(text) if !is_current => format!("The last committed metadata has {text}."),
        Some(text) if health == Health::Degraded => {
            format!("{text}. Every partition has a leader and accepts writes.")
        }
        Some(text) => format!("{text}."),
    }
}

fn explain_partitions(
    view: &ClusterView<'_>,
    MetadataState { image, events, .. }: &MetadataState,
) -> Explanation {
    let topics = image
        .topics
        .values()
        .filter(|topic| view.access.sees_topic(&topic.name));
    explain::partitions(image, events, topics.map(AsRef::as_ref))
}

fn explain_brokers(MetadataState { image, events, .. }: &MetadataState) -> Vec<Explanation> {
    let inactive = image.brokers.iter().filter(|(_, broker)| !broker.is_active());
    limited(
        inactive
            .map(|(id, _)| explain::broker(image, events, *id))
            .collect(),
    )
}

fn no_broker(view: &ClusterView<'_>) -> Explanation {
    let status = &view.state.status;
    let reason = status
        .error
        .as_ref()
        .or_else(|| status.value.as_ref()?.unknown.first());
    let mut explanation = problem(
        Health::Down,
        "no broker responds to the console".to_owned(),
        Some("start the brokers, or check the console's --bootstrap and --command-config"),
    );
    explanation.causes.extend(
        reason
            .and_then(|reason| reason.lines().next())
            .map(|line| finding(line.to_owned())),
    );
    explanation
}

/// Returns the problems of `millrace status` that no explanation covers. Their messages name the next step.
fn status_messages(status: &StatusView, has_metadata: bool) -> Vec<String> {
    if !has_metadata {
        return status.problems();
    }
    let unknown = if status.broker_responded {
        status.unknown.clone()
    } else {
        Vec::new()
    };
    let waiting = status
        .quorum
        .iter()
        .flat_map(|quorum| &quorum.restarts)
        .filter(|lease| lease.waiting)
        .map(|lease| lease.describe());
    let others = [
        status.following_problems(),
        status.stalls(),
        status.resource_problems(),
        status.blocked_scale_downs.clone(),
    ];
    others
        .into_iter()
        .flatten()
        .chain(waiting)
        .chain(unknown)
        .collect()
}

/// Returns the health of the partitions as the brokers report it.
fn status_health(view: &ClusterView<'_>) -> Health {
    match view
        .state
        .status
        .current()
        .and_then(|status| status.partitions.as_ref())
    {
        Some(it) if !it.leaderless.is_empty() => Health::Down,
        Some(it) if it.under_min_in_sync.as_ref().is_some_and(|list| !list.is_empty()) => Health::ReadOnly,
        Some(it) if it.under_replicated > 0 => Health::Degraded,
        _ => Health::Healthy,
    }
}

fn problem(health: Health, text: String, next_step: Option<&str>) -> Explanation {
    Explanation {
        health,
        state: finding(text),
        causes: Vec::new(),
        next_step: next_step.map(str::to_owned),
    }
}

fn limited(mut problems: Vec<Explanation>) -> Vec<Explanation> {
    if let rest @ 1.. = problems.len().saturating_sub(LISTED_MAX) {
        problems.truncate(LISTED_MAX);
        problems.push(problem(
            Health::Degraded,
            format!("and {rest} more"),
            Some("`millrace status` lists them all"),
        ));
    }
    problems
}
