//! `kafka-metadata-quorum describe`.

use clap::{ArgGroup, Args, Subcommand};
use cli_client::describe::{describe_cluster, describe_controllers};
use cli_client::voters::describe_quorum;
use cli_io::error::CliError;
use cli_io::terminal::print;
use config::format_host_port;
use host::{Clock as _, OsClock};
use ids::Uuid;
use wire::messages::describe_quorum::{Node, ReplicaState, ResponsePartitionData};

use super::columns::print_table;
use super::connection::AnyConnection;

/// Options of `kafka-metadata-quorum`.
#[derive(Args)]
pub struct QuorumArgs {
    #[command(flatten)]
    connection: AnyConnection,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    Describe(DescribeArgs),
}

#[derive(Args)]
#[command(group = ArgGroup::new("view").required(true))]
struct DescribeArgs {
    #[arg(long, group = "view")]
    status: bool,
    #[arg(long, group = "view")]
    replication: bool,
    #[arg(long, conflicts_with = "status")]
    human_readable: bool,
}

/// Runs `kafka-metadata-quorum`.
pub async fn run(args: QuorumArgs) -> Result<(), CliError> {
    let Action::Describe(view) = &args.action;
    let mut client = args.connection.connect_to_active().await?;
    let (log, nodes) = describe_quorum(&mut client).await?;
    let leader = log
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == log.leader_id);
    let leader = leader
        .ok_or_else(|| CliError::Failed("the quorum has no leader; see `millrace status`".to_owned()))?;
    if view.replication {
        print_replication(&log, leader, view);
        return Ok(());
    }
    let cluster = if args.connection.bootstrap_controller.is_some() {
        describe_controllers(&mut client).await?
    } else {
        describe_cluster(&mut client).await?
    };
    let slowest = log
        .current_voters
        .iter()
        .min_by_key(|voter| voter.log_end_offset)
        .unwrap_or(leader);
    let lag_ms = match slowest.last_caught_up_timestamp {
        _ if slowest.log_end_offset == leader.log_end_offset => 0,
        ..0 => -1,
        caught_up_at => leader.last_caught_up_timestamp.saturating_sub(caught_up_at),
    };
    for (name, value) in [
        ("ClusterId:", cluster.cluster_id),
        ("LeaderId:", log.leader_id.to_string()),
        ("LeaderEpoch:", log.leader_epoch.to_string()),
        ("HighWatermark:", log.high_watermark.to_string()),
        (
            "MaxFollowerLag:",
            leader
                .log_end_offset
                .saturating_sub(slowest.log_end_offset)
                .to_string(),
        ),
        ("MaxFollowerLagTimeMs:", lag_ms.to_string()),
        ("CurrentVoters:", format_replicas(&log.current_voters, &nodes)),
        ("CurrentObservers:", format_replicas(&log.observers, &nodes)),
    ] {
        print(&format!("{name:24}{value}"));
    }
    Ok(())
}

fn format_replicas(replicas: &[ReplicaState], nodes: &[Node]) -> String {
    let format = |replica: &ReplicaState| {
        let mut fields = vec![format!("\"id\": {}", replica.replica_id)];
        if replica.replica_directory_id != Uuid(0) {
            fields.push(format!("\"directoryId\": \"{}\"", replica.replica_directory_id));
        }
        let mut endpoints = Vec::new();
        for listener in nodes
            .iter()
            .filter(|node| node.node_id == replica.replica_id)
            .flat_map(|node| &node.listeners)
        {
            endpoints.push(format!(
                "\"{}://{}\"",
                listener.name,
                format_host_port(&listener.host, listener.port)
            ));
        }
        if !endpoints.is_empty() {
            fields.push(format!("\"endpoints\": [{}]", endpoints.join(", ")));
        }
        format!("{{{}}}", fields.join(", "))
    };
    format!("[{}]", Vec::from_iter(replicas.iter().map(format)).join(", "))
}

fn print_replication(log: &ResponsePartitionData, leader: &ReplicaState, view: &DescribeArgs) {
    let now_ms = OsClock::new().wall().0;
    let time = |millis: i64| {
        if view.human_readable && millis >= 0 {
            format!("{} ms ago", (now_ms - millis).max(0))
        } else {
            millis.to_string()
        }
    };
    let row = |replica: &ReplicaState, status: &str| {
        vec![
            replica.replica_id.to_string(),
            replica.replica_directory_id.to_string(),
            replica.log_end_offset.to_string(),
            leader
                .log_end_offset
                .saturating_sub(replica.log_end_offset)
                .to_string(),
            time(replica.last_fetch_timestamp),
            time(replica.last_caught_up_timestamp),
            status.to_owned(),
        ]
    };
    let followers = log
        .current_voters
        .iter()
        .filter(|voter| voter.replica_id != log.leader_id);
    let mut rows = vec![row(leader, "Leader")];
    rows.extend(followers.map(|voter| row(voter, "Follower")));
    rows.extend(log.observers.iter().map(|observer| row(observer, "Observer")));
    let headings = [
        "NodeId",
        "DirectoryId",
        "LogEndOffset",
        "Lag",
        "LastFetchTimestamp",
        "LastCaughtUpTimestamp",
        "Status",
        "",
    ];
    print_table(&headings.map(|heading| (heading, heading.len())), &rows, "\t");
}
