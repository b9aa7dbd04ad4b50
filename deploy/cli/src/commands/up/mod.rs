//! `millrace up`: a whole cluster on this machine, as processes of its own on loopback.
//!
//! Nothing is begun before everything that can be checked is checked; what was begun is stopped in order.

pub mod args;
pub(crate) mod foreign_nodes;
mod layout;
pub(crate) mod nodes;
pub(crate) mod orphans;
pub(crate) mod password;
pub(crate) mod plan;
pub(crate) mod ready;
mod resize;
mod stop;
mod tls_setup;
mod user;

use std::time::Duration;

use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::describe;
use crate::commands::options::config_from_file;
use crate::error::CliError;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::{self, Style, eprint, print};

use args::UpArgs;
use layout::Layout;
use nodes::{NodeExit, Supervisor};
use plan::{ClusterPlan, Role};

/// The topic of the things to try.
const TOPIC: &str = "orders";

/// How long a broker may take to say which topics there are.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts the cluster, says how to use it, and stops it when it is told to.
///
/// # Errors
/// With exit code 2 when it cannot begin, with 1 when a node ends before all serve or has to be killed at the end.
pub async fn run(args: &UpArgs, style: Style) -> Result<(), CliError> {
    let mut layout = layout::open(args)?;
    let mut signals = Interrupt::for_supervisor()?;
    if layout.is_resizing {
        if !resize::resize_quorum(args.controllers, &layout, &mut signals).await? {
            return Ok(());
        }
        layout.finish_resize(args.controllers)?;
        layout = layout::open(args)?;
    }
    let plan = &layout.plan;
    let config = conn_config(plan)?;
    terminal::set_non_blocking();
    // The nodes would do it themselves; a hard limit that is low is told by them.
    let _ = host::raise_fd_limit();
    observe::install_panic_hook();
    eprint(&format!("cluster {} in {}", plan.cluster_id, plan.dir.display()));
    let mut nodes = Supervisor::start(plan, &layout.binaries)?;
    let startup = tokio::select! {
        () = ready::wait_all_serving(plan, &config) => StartupOutcome::Serving,
        exited = nodes.next_exit() => StartupOutcome::Exited(exited),
        () = signals.recv() => StartupOutcome::Interrupted,
    };
    let served = match startup {
        StartupOutcome::Serving => {
            announce(plan, &config, &nodes, style).await;
            supervise(&layout, &mut nodes, &mut signals).await
        }
        StartupOutcome::Exited(exited) => {
            report_exit(&exited);
            let line = format!(
                "{} exited before the cluster was ready; fix the error shown in its log and start again",
                exited.name
            );
            Err(CliError::Failed(line))
        }
        StartupOutcome::Interrupted => Ok(()),
    };
    nodes.adopt(plan, &layout.binaries);
    stop::graceful_shutdown(&mut nodes, &mut signals).await?;
    served
}

/// How a client reaches the brokers, by what it is told in a protected cluster.
fn conn_config(plan: &ClusterPlan) -> Result<ConnectionConfig, CliError> {
    let base = config_from_file(plan.client_properties().as_deref())?;
    let brokers = plan.nodes.iter().filter(|node| node.role == Role::Broker);
    Ok(base.with_brokers(brokers.map(|node| node.address.clone()).collect()))
}

enum StartupOutcome {
    Serving,
    Exited(NodeExit),
    Interrupted,
}

/// Stays until it is told to stop, or no node is left. A node that ends is reported, and the others go on: that is what
/// they are for. Those that were begun by hand count as well, so their ends are waited for too.
async fn supervise(layout: &Layout, nodes: &mut Supervisor, signals: &mut Interrupt) -> Result<(), CliError> {
    loop {
        let exited = tokio::select! {
            exited = nodes.next_exit() => exited,
            () = signals.recv() => return Ok(()),
        };
        report_exit(&exited);
        nodes.adopt(&layout.plan, &layout.binaries);
        if nodes.running().is_empty() {
            return Err(CliError::Failed("all nodes have exited".to_owned()));
        }
        eprint(&format!(
            "the other nodes keep running, and Ctrl-C here also stops a restarted node; to restart this \
             one, run: {}",
            exited.command
        ));
    }
}

fn report_exit(exited: &NodeExit) {
    let (name, status) = (&exited.name, &exited.status);
    match &exited.log {
        Some(log) => eprint(&format!(
            "{name} exited unexpectedly: {status}; last lines of {}:",
            log.display()
        )),
        None => eprint(&format!("{name} exited unexpectedly: {status}")),
    }
    for line in &exited.last_lines {
        eprint(&format!("  | {line}"));
    }
}

async fn announce(plan: &ClusterPlan, conn_config: &ConnectionConfig, nodes: &Supervisor, style: Style) {
    match style {
        Style::Json => print(&serving_json(plan, nodes).to_string()),
        Style::Text => {
            // As it was typed, so that the lines can be pasted.
            let program = std::env::args_os().next().unwrap_or_else(|| "millrace".into());
            let program = program.to_string_lossy();
            let mut lines = serving_lines(plan, &program, &topics(conn_config).await);
            if plan.password.is_some() {
                lines.extend(match user::verify_authentication(plan).await {
                    Ok(()) => acl_example_lines(plan, &program),
                    Err(error) => auth_failure_lines(plan, &error),
                });
            }
            lines.extend([
                String::new(),
                "Press Ctrl-C to shut down the cluster gracefully.".to_owned(),
            ]);
            lines.iter().for_each(|line| print(line));
        }
    }
}

/// The topics that are there, as after a start on data; none, where that cannot be asked.
async fn topics(conn_config: &ConnectionConfig) -> Vec<String> {
    let Ok(mut client) = Client::connect(conn_config).await else {
        return Vec::new();
    };
    client.set_request_timeout(REQUEST_TIMEOUT);
    let topics = describe::describe_all_topics(&mut client)
        .await
        .unwrap_or_default();
    topics.into_iter().map(|topic| topic.name).collect()
}

fn serving_json(plan: &ClusterPlan, nodes: &Supervisor) -> serde_json::Value {
    let pids: serde_json::Map<String, serde_json::Value> = nodes
        .pids()
        .into_iter()
        .map(|(name, pid)| (name, pid.into()))
        .collect();
    let mut response = serde_json::json!({
        "cluster_id": plan.cluster_id,
        "bootstrap": plan.addresses(Role::Broker),
        "controllers": plan.addresses(Role::Controller),
        "pids": pids,
    });
    if let Some(path) = plan.client_properties() {
        response["command_config"] = path.display().to_string().into();
    }
    if let Some(path) = plan.user_properties() {
        response["user_config"] = path.display().to_string().into();
    }
    response
}

fn serving_lines(plan: &ClusterPlan, program: &str, topics: &[String]) -> Vec<String> {
    let bootstrap = plan.addresses(Role::Broker);
    let first = bootstrap.split(',').next().unwrap_or_default();
    let at = if first == "127.0.0.1:9092" {
        String::new()
    } else {
        format!(" --bootstrap {first}")
    };
    let at = format!("{at}{}", plan.certificate_args());
    let replication_factor = plan.replication_factor();
    let first_try = match topics.iter().any(|topic| topic == TOPIC) {
        true => format!("topic describe {TOPIC}"),
        false => format!("topic create {TOPIC} --partitions 12 --replication-factor {replication_factor}"),
    };
    let mut lines = vec![String::new(), format!("Serving. Bootstrap address: {bootstrap}")];
    if let Some(path) = plan.client_properties() {
        lines.push(format!(
            "Clients need a certificate. This configuration file provides one, and also works with the \
             Kafka tools: {}",
            path.display()
        ));
    }
    lines.extend([
        String::new(),
        "Three things to try:".to_owned(),
        format!("  {program} {first_try}{at}"),
        format!(
            "  seq 1000 | {program} produce {TOPIC}{at}; {program} consume {TOPIC} --from-beginning --exit-at-end{at} | wc -l"
        ),
        format!("  {program} status{at}"),
    ]);
    lines
}

/// Somebody with a password, and a rule to try on him. What no rule names is open to him, too.
fn acl_example_lines(plan: &ClusterPlan, program: &str) -> Vec<String> {
    let first = plan.addresses(Role::Broker);
    let at = format!(
        " --bootstrap {}{}",
        first.split(',').next().unwrap_or_default(),
        plan.certificate_args()
    );
    let (name, with) = (password::USER_NAME, plan.password_args());
    vec![
        String::new(),
        format!(
            "User:{name} authenticates with a password instead. This ACL lets {name} read the topic, but no \
         longer write to it:"
        ),
        format!("  {program} acl add --allow User:{name} --to read --topic {TOPIC}{at}"),
        format!("  echo hello | {program} produce {TOPIC}{with}"),
        format!("  {program} acl explain User:{name} write --topic {TOPIC}{at}"),
    ]
}

/// What is proposed must work as it stands, and does not when the password was changed elsewhere.
fn auth_failure_lines(plan: &ClusterPlan, error: &CliError) -> Vec<String> {
    let (name, mechanism) = (password::USER_NAME, password::MECHANISM);
    let path = plan.user_properties().unwrap_or_default();
    vec![
        String::new(),
        format!(
            "User:{name} cannot authenticate with the credentials in {}: {error}",
            path.display()
        ),
        format!(
            "Put the current password into that file, or set the user's password to the one in the \
             file: kafka-configs --alter --entity-type users --entity-name {name} --add-config \
             '{mechanism}=[password=…]'"
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After a start on data it proposed to create the topic that was there.
    #[test]
    fn suggested_command_depends_on_whether_the_topic_exists() {
        let args = UpArgs {
            controllers: 1,
            brokers: 2,
            dir: "d".into(),
            port: 9092,
            secure: false,
            sets: vec![],
        };
        let plan = ClusterPlan::new(&args, "/d".into(), "c".to_owned()).unwrap();
        let tried = |topics: &[String]| serving_lines(&plan, "millrace", topics)[4].clone();
        assert_eq!(
            tried(&[]),
            "  millrace topic create orders --partitions 12 --replication-factor 2"
        );
        assert_eq!(tried(&["orders".to_owned()]), "  millrace topic describe orders");
    }
}
