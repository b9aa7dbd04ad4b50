//! `millrace explain`: explains why a resource is in its current state, and the cheapest next step.

mod audit_log;
mod balancer;
pub mod controllers;
pub mod coordinators;
pub mod group;
pub mod mirrors;
pub mod outages;
pub mod reasons;
pub mod stalls;
pub mod tiering;

use clap::{Args, ValueEnum};
use cli_client::connection_config::ConnectionConfig;
use cli_client::controller_set::{ControllerQuery, ControllerSet};
use cli_client::controllers::is_uninitialized;
use cli_client::describe::BrokerView;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::{ControllerArgs, parse_partition};
use cli_client::quorum::Quorum;
use cli_client::quorum_status::{self, QuorumView};
use cli_client::{coordinator, following};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::origin::OriginView;
use cli_io::terminal::{Style, eprint, print_result};
use group::GroupReport;
use ids::{BrokerId, PartitionIndex};
use metadata::feature::parse_level;
use metadata::image::Image;
use metadata_history::explain::{self, EventIndex, Explanation, Finding, Health};
use serde::Serialize;
use tiering::Subject;

/// The kinds that need a name.
const NAMED_KINDS: [&str; 5] = ["topic", "partition", "broker", "group", "feature"];

/// Options of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// The kind of resource; by default, the cluster's most severe problem is explained.
    #[arg(requires_ifs = NAMED_KINDS.map(|kind| (kind, "name")))]
    kind: Option<ExplainKind>,
    /// The resource: a name, a partition as TOPIC-NUMBER, or a node id. `controller` without an id explains the
    /// quorum.
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ExplainKind {
    Topic,
    Partition,
    Broker,
    Group,
    Feature,
    Controller,
    Balancer,
}

/// An explanation in its output form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExplanationView {
    health: &'static str,
    state: FindingView,
    causes: Vec<FindingView>,
    next: Option<String>,
    /// Present if a group is explained and its coordinator has described it.
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<GroupReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct FindingView {
    text: String,
    since: Option<OriginView>,
}

impl ExplanationView {
    fn new(explanation: Explanation) -> Self {
        let view = |finding: Finding| FindingView {
            since: finding.origin.as_deref().map(OriginView::from),
            text: finding.text,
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
            group: None,
        }
    }

    /// Returns the state, one line per cause, and the next step.
    pub fn lines(&self) -> Vec<String> {
        let next = self.next.iter().map(|next| format!("next: {next}"));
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
        let text = self.text.clone();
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

/// Explains the cluster's most severe problem. With `bootstrap`, it also checks that the brokers follow the controllers.
///
/// # Errors
/// Fails if no controller serves the metadata.
pub async fn explain_cluster(
    query: &ControllerQuery,
    set: &ControllerSet,
    bootstrap: Option<&ConnectionConfig>,
) -> Result<ExplanationView, CliError> {
    let quorum = Quorum::new(query, set)?;
    let view = quorum_status::summarize(set);
    if quorum.members.iter().all(|(_, reply)| is_uninitialized(reply)) {
        return Ok(ExplanationView::new(controllers::explain_quorum(&view)));
    }
    let (image, trail) = load_history(&quorum).await?;
    let mut explanation = explain::cluster(&image, &trail);
    let probed = probe_brokers(bootstrap, &view).await;
    coordinators::add_problems(&mut explanation, &probed, &Subject::Cluster);
    tiering::add_problems(&mut explanation, &probed, &image, &Subject::Cluster);
    mirrors::add_findings(&mut explanation, &probed, &image, &Subject::Cluster);
    controllers::add_broker_problems(&mut explanation, &view, &probed, &image, None);
    outages::add_findings(&mut explanation, &probed, &image, &Subject::Cluster);
    balancer::add_findings(&mut explanation, &view, &Subject::Cluster);
    stalls::add_findings(&mut explanation, &view, &probed, &Subject::Cluster);
    controllers::add_missing_leader(&mut explanation, &view);
    controllers::add_controller_problems(&mut explanation, &view);
    audit_log::add_problems(&mut explanation, &probed);
    Ok(ExplanationView::new(explanation))
}

/// Best effort, because explanations must work without brokers.
async fn probe_brokers(bootstrap: Option<&ConnectionConfig>, quorum: &QuorumView) -> Vec<BrokerView> {
    let (Some(conn_config), Some(cluster_id)) = (bootstrap, &quorum.cluster_id) else {
        return Vec::new();
    };
    following::list_and_probe(conn_config, cluster_id, quorum.committed_end)
        .await
        .unwrap_or_default()
}

/// Prints the explanation.
///
/// # Errors
/// Fails if no controller serves the metadata or the name is invalid.
pub fn run(args: &ExplainArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ExplainArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.at.bootstrap.conn_config()?;
    let view = match find_controllers(args, &conn_config).await {
        Ok((query, set, quorum)) => {
            // The cluster's identity is known only if a broker has responded.
            let bootstrap = query.expected.is_some().then_some(&conn_config);
            match args.kind {
                None => explain_cluster(&query, &set, bootstrap).await?,
                Some(kind) => explain_kind(args, &quorum, &set, bootstrap, kind).await?,
            }
        }
        Err(error) => explain_without_controllers(args, &conn_config, error).await?,
    };
    print_result(style, &view, view.lines());
    Ok(())
}

async fn find_controllers(
    args: &ExplainArgs,
    conn_config: &ConnectionConfig,
) -> Result<(ControllerQuery, ControllerSet, Quorum), CliError> {
    let query = args.at.query(conn_config).await?;
    let set = quorum_status::poll(async || query.run().await).await;
    let quorum = Quorum::new(&query, &set)?;
    Ok((query, set, quorum))
}

/// Explains a group from its coordinator alone. Anything else needs the controllers, and fails with their `error`.
async fn explain_without_controllers(
    args: &ExplainArgs,
    conn_config: &ConnectionConfig,
    error: CliError,
) -> Result<ExplanationView, CliError> {
    if let (Some(ExplainKind::Group), Some(name)) = (args.kind, &args.name)
        && args.at.names_brokers(conn_config)
        && let Ok((explanation, report)) = group::explain_without_controllers(conn_config, name).await
    {
        eprint(&format!(
            "warning: only the group's coordinator was asked: {error}"
        ));
        return Ok(ExplanationView {
            group: Some(report),
            ..ExplanationView::new(explanation)
        });
    }
    Err(error)
}

async fn explain_kind(
    args: &ExplainArgs,
    quorum: &Quorum,
    set: &ControllerSet,
    bootstrap: Option<&ConnectionConfig>,
    kind: ExplainKind,
) -> Result<ExplanationView, CliError> {
    let view = quorum_status::summarize(set);
    let Some(name) = args.name.as_deref() else {
        return Ok(explain_unnamed(kind, &view));
    };
    let node_id = |role: &str| {
        let id = name.trim().parse();
        id.map_err(|_| CliError::usage(format!("{name:?} is not a valid {role} id")))
    };
    let history = || load_history(quorum);
    let (mut explanation, image, broker) = match kind {
        ExplainKind::Balancer => return Err(CliError::usage("`explain balancer` takes no name")),
        ExplainKind::Controller => {
            let explanation = controllers::explain_controller(&view, node_id("controller")?);
            return Ok(ExplanationView::new(explanation));
        }
        ExplainKind::Feature => return explain_feature(quorum, &view, name).await,
        ExplainKind::Broker => {
            let id = node_id("broker")?;
            let (image, trail) = history().await?;
            (explain::broker(&image, &trail, BrokerId(id)), image, Some(id))
        }
        ExplainKind::Topic => {
            let (image, trail) = history().await?;
            (explain::topic(&image, &trail, name), image, None)
        }
        ExplainKind::Partition => {
            let (image, trail) = history().await?;
            (explain_partition(&image, &trail, name)?, image, None)
        }
        ExplainKind::Group => {
            let (image, trail) = history().await?;
            (explain_coordinator(&image, &trail, name)?, image, None)
        }
    };
    let probed = probe_brokers(bootstrap, &view).await;
    let mut report = None;
    if matches!(kind, ExplainKind::Group) {
        coordinators::add_group_problems(&mut explanation, &probed, &image, name);
        outages::add_group_findings(&mut explanation, &probed, &image, name);
        if explanation.health != Health::Down {
            report = group::add_state(&mut explanation, &args.at.bootstrap.conn_config()?, name).await;
        }
    }
    if let Some(subject) = tiering_subject(kind, name) {
        add_subject_findings(&mut explanation, &probed, &image, &subject);
        balancer::add_findings(&mut explanation, &view, &subject);
        stalls::add_findings(&mut explanation, &view, &probed, &subject);
    }
    controllers::add_broker_problems(&mut explanation, &view, &probed, &image, broker);
    audit_log::add_problems(
        &mut explanation,
        probed.iter().filter(|probed| Some(probed.id) == broker),
    );
    controllers::add_missing_leader(&mut explanation, &view);
    Ok(ExplanationView {
        group: report,
        ..ExplanationView::new(explanation)
    })
}

fn explain_unnamed(kind: ExplainKind, view: &QuorumView) -> ExplanationView {
    ExplanationView::new(match kind {
        ExplainKind::Balancer => balancer::explain(view),
        _ => controllers::explain_quorum(view),
    })
}

async fn explain_feature(
    quorum: &Quorum,
    view: &QuorumView,
    name: &str,
) -> Result<ExplanationView, CliError> {
    let (image, trail) = load_history(quorum).await?;
    let unknown = || CliError::usage(parse_level(name, "").err().unwrap_or_default());
    let found = explain::feature(&image, &trail, &quorum.supported_features(), name);
    let mut explanation = found.ok_or_else(unknown)?;
    controllers::add_missing_leader(&mut explanation, view);
    Ok(ExplanationView::new(explanation))
}

/// Narrows an explanation to its broker, topic or partition, and adds what the brokers report about that.
fn add_subject_findings(
    explanation: &mut Explanation,
    brokers: &[BrokerView],
    image: &Image,
    subject: &Subject,
) {
    if let Subject::Topic(topic, partition) = subject {
        reasons::keep_own_elections(explanation, topic, *partition);
    }
    coordinators::add_problems(explanation, brokers, subject);
    tiering::add_problems(explanation, brokers, image, subject);
    mirrors::add_findings(explanation, brokers, image, subject);
    outages::add_findings(explanation, brokers, image, subject);
}

fn tiering_subject(kind: ExplainKind, name: &str) -> Option<Subject> {
    match kind {
        ExplainKind::Broker => name.trim().parse().ok().map(Subject::Broker),
        ExplainKind::Topic => Some(Subject::Topic(name.to_owned(), None)),
        ExplainKind::Partition => parse_partition(name)
            .ok()
            .map(|(topic, index)| Subject::Topic(topic, Some(index))),
        ExplainKind::Group | ExplainKind::Feature | ExplainKind::Controller | ExplainKind::Balancer => None,
    }
}

fn explain_partition(image: &Image, trail: &EventIndex, name: &str) -> Result<Explanation, CliError> {
    let (topic, index) = parse_partition(name).map_err(CliError::usage)?;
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

/// The metadata identifies the group's coordinator, and the coordinator reports the rest.
///
/// # Errors
/// Fails if the offsets topic does not exist.
pub fn explain_coordinator(image: &Image, trail: &EventIndex, name: &str) -> Result<Explanation, CliError> {
    let found = image
        .topic_by_name(coordinator::OFFSETS_TOPIC)
        .and_then(|offsets| {
            let index = coordinator::partition_for(name, offsets.partitions.len().try_into().ok()?);
            explain::group(image, trail, name, offsets, PartitionIndex(index))
        });
    found.ok_or_else(|| {
        CliError::Failed(format!(
            "no groups exist yet: the topic {} has not been created",
            coordinator::OFFSETS_TOPIC
        ))
    })
}
