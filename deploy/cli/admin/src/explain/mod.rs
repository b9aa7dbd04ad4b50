//! `millrace explain`: describes a resource, and shows the findings that concern it.

pub mod group;

use clap::{Args, ValueEnum};
use cli_client::coordinator;
use cli_client::metadata_history::HistoryDepth;
use cli_client::options::{ControllerArgs, parse_partition};
use cli_client::quorum::Quorum;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print_result};
use findings::Snapshot;
use findings::explain::{self, Explanation, Health};
use findings::snapshot::Metadata;
use ids::BrokerId;
use metadata::feature::parse_level;

use crate::explanation_view::ExplanationView;
use crate::status::gather::collect_with_metadata;

/// The kinds that need a name.
const NAMED_KINDS: [&str; 5] = ["topic", "partition", "broker", "group", "feature"];

/// Options of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// The kind of resource; by default, the cluster.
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

/// Prints the explanation.
///
/// # Errors
/// Fails if no controller serves the metadata or the name is invalid.
pub fn run(args: &ExplainArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ExplainArgs, style: Style) -> Result<(), CliError> {
    let depth = match args.kind {
        Some(ExplainKind::Controller | ExplainKind::Balancer) => HistoryDepth::Latest,
        _ => HistoryDepth::Full,
    };
    let view = match collect_with_metadata(&args.at, depth).await {
        Ok((status, quorum)) => {
            let mut explanation = explain_kind(args, &status.snapshot(), &quorum)?;
            let report = match (args.kind, &args.name) {
                (Some(ExplainKind::Group), Some(name)) if explanation.health != Health::Down => {
                    group::add_state(&mut explanation, &args.at.bootstrap.conn_config()?, name).await
                }
                _ => None,
            };
            ExplanationView::new(explanation).with_group(report)
        }
        Err(error) => explain_without_controllers(args, error).await?,
    };
    print_result(style, &view, view.lines());
    Ok(())
}

/// Explains a group from its coordinator alone. Anything else needs the controllers, and fails with their `error`.
async fn explain_without_controllers(
    args: &ExplainArgs,
    error: CliError,
) -> Result<ExplanationView, CliError> {
    let conn_config = args.at.bootstrap.conn_config()?;
    if let (Some(ExplainKind::Group), Some(name)) = (args.kind, &args.name)
        && args.at.names_brokers(&conn_config)
        && let Ok((explanation, report)) = group::explain_without_controllers(&conn_config, name).await
    {
        eprint(&format!(
            "warning: only the group's coordinator was asked: {error}"
        ));
        return Ok(ExplanationView::new(explanation).with_group(Some(report)));
    }
    Err(error)
}

fn explain_kind(
    args: &ExplainArgs,
    snapshot: &Snapshot<'_>,
    controllers: &Quorum,
) -> Result<Explanation, CliError> {
    let quorum = snapshot
        .reports
        .quorum
        .as_ref()
        .expect("the controllers have responded");
    let name = args.name.as_deref().unwrap_or_default();
    let node_id = |role: &str| {
        name.trim()
            .parse()
            .map_err(|_| CliError::usage(format!("{name:?} is not a valid {role} id")))
    };
    match (args.kind, snapshot.metadata) {
        (Some(ExplainKind::Balancer), _) if args.name.is_some() => {
            Err(CliError::usage("`explain balancer` takes no name"))
        }
        (Some(ExplainKind::Balancer), _) => Ok(explain::balancer(snapshot)),
        (Some(ExplainKind::Controller), _) if args.name.is_some() => {
            Ok(explain::controller(snapshot, quorum, node_id("controller")?))
        }
        (Some(ExplainKind::Controller), _) | (None, None) => Ok(explain::quorum(snapshot, quorum)),
        (Some(_), None) => Err(CliError::Failed(
            "no controller that responds has a metadata log; run `millrace status` for the next step"
                .to_owned(),
        )),
        (None, Some(metadata)) => Ok(explain::cluster(snapshot, metadata)),
        (Some(ExplainKind::Broker), Some(metadata)) => {
            Ok(explain::broker(snapshot, metadata, BrokerId(node_id("broker")?)))
        }
        (Some(ExplainKind::Topic), Some(metadata)) => Ok(explain::topic(snapshot, metadata, name)),
        (Some(ExplainKind::Partition), Some(metadata)) => explain_partition(snapshot, metadata, name),
        (Some(ExplainKind::Group), Some(metadata)) => explain_coordinator(snapshot, metadata, name),
        (Some(ExplainKind::Feature), Some(metadata)) => {
            let found = explain::feature(snapshot, metadata, &controllers.supported_features(), name);
            found.ok_or_else(|| CliError::usage(parse_level(name, "").err().unwrap_or_default()))
        }
    }
}

fn explain_partition(
    snapshot: &Snapshot<'_>,
    metadata: Metadata<'_>,
    name: &str,
) -> Result<Explanation, CliError> {
    let (topic, index) = parse_partition(name).map_err(CliError::usage)?;
    let Some(found) = metadata.image.topic_by_name(&topic) else {
        return Ok(explain::topic(snapshot, metadata, &topic));
    };
    explain::partition(snapshot, metadata, &topic, index).ok_or_else(|| {
        CliError::Failed(format!(
            "topic {topic} has only partitions 0 to {}",
            found.partitions.len() - 1
        ))
    })
}

/// The metadata identifies the group's coordinator, and the coordinator reports the rest.
///
/// # Errors
/// Fails if the offsets topic does not exist.
pub fn explain_coordinator(
    snapshot: &Snapshot<'_>,
    metadata: Metadata<'_>,
    name: &str,
) -> Result<Explanation, CliError> {
    let found = metadata
        .image
        .topic_by_name(coordinator::OFFSETS_TOPIC)
        .and_then(|offsets| {
            let index = coordinator::partition_for(name, offsets.partitions.len().try_into().ok()?);
            explain::group(snapshot, metadata, name, index)
        });
    found.ok_or_else(|| {
        CliError::Failed(format!(
            "no groups exist yet: the topic {} has not been created",
            coordinator::OFFSETS_TOPIC
        ))
    })
}
