//! `millrace up`: runs a whole cluster on this machine, as child processes on loopback.
//!
//! It starts nothing until all checks have passed, and it shuts the nodes down gracefully.

pub mod args;
mod console;
pub(crate) mod foreign_nodes;
mod layout;
pub mod nodes;
pub mod orphans;
pub(crate) mod password;
pub mod plan;
pub mod ready;
mod resize;
mod schema_registry;
mod stop;
mod tiered;
mod tls_setup;
mod user;

use std::time::Duration;

use args::UpArgs;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe;
use cli_client::options::config_from_file;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{self, Style, eprint, print_lines, shell_quote};
use config::{Role, StoreLocation};
use layout::Layout;
use nodes::{NodeExit, Supervisor};
use plan::ClusterPlan;

/// The topic used in the suggested commands.
const TOPIC: &str = "orders";

/// Timeout for listing the topics.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts the cluster, prints how to use it, and stops it on a signal.
///
/// # Errors
/// Exit code 2 if the cluster cannot be started. Exit code 1 if a node exits during startup or has to be killed at
/// shutdown.
pub fn run(args: &UpArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &UpArgs, style: Style) -> Result<(), CliError> {
    let args = &schema_registry::with_default_port(args);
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
    // The nodes also do this themselves, and warn if the hard limit is low.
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
            let console_url = (!args.no_console)
                .then(|| console::start(plan, &config, args.console_port))
                .flatten();
            announce(plan, &config, &nodes, console_url, style).await;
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

/// Returns the connection configuration for the brokers, using the operator's client settings in a secure cluster.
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

/// Runs until a signal arrives or no node is left. Reports a node that exits and keeps the others running, since they
/// tolerate the failure. Manually started nodes are supervised too.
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
    let name = &exited.name;
    let status = &exited.status;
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

async fn announce(
    plan: &ClusterPlan,
    conn_config: &ConnectionConfig,
    nodes: &Supervisor,
    console_url: Option<String>,
    style: Style,
) {
    let registry_urls = schema_registry::urls(conn_config).await;
    if let Some(urls) = &registry_urls {
        schema_registry::store_urls(&plan.dir, urls);
    }
    match style {
        Style::Json => {
            let mut summary = serving_json(plan, nodes, console_url);
            if let Some(urls) = registry_urls {
                summary["schema_registry"] = urls.into();
            }
            cli_io::terminal::print_json_line(&summary);
        }
        Style::Text => {
            // Use the program name as typed, so that the commands can be pasted.
            let program = std::env::args_os().next().unwrap_or_else(|| "millrace".into());
            let program = shell_quote(&program.to_string_lossy());
            let mut lines = serving_lines(plan, &program, &topics(conn_config).await);
            if plan.password.is_some() {
                lines.extend(match user::verify_authentication(plan).await {
                    Ok(()) => acl_example_lines(plan, &program),
                    Err(error) => auth_failure_lines(plan, &error),
                });
            }
            if let Some(urls) = registry_urls {
                let login = if plan.password.is_some() {
                    "; it takes a user and password"
                } else {
                    ""
                };
                lines.extend([String::new(), format!("The schema registry is at {urls}{login}")]);
            }
            if let Some(url) = console_url {
                lines.extend([String::new(), format!("The console is at {url}")]);
            }
            lines.extend([
                String::new(),
                "Press Ctrl-C to shut down the cluster gracefully.".to_owned(),
            ]);
            print_lines(&lines);
        }
    }
}

/// Returns the existing topics, as after a restart, or none if the query fails.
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

fn serving_json(plan: &ClusterPlan, nodes: &Supervisor, console_url: Option<String>) -> serde_json::Value {
    let mut summary = serde_json::json!({
        "cluster_id": plan.cluster_id,
        "bootstrap": plan.addresses(Role::Broker),
        "controllers": plan.addresses(Role::Controller),
        "pids": nodes.pids(),
    });
    if let Some(path) = plan.client_properties() {
        summary["command_config"] = path.display().to_string().into();
    }
    if let Some(url) = console_url {
        summary["console"] = url.into();
    }
    if let Some(path) = plan.user_properties() {
        summary["user_config"] = path.display().to_string().into();
    }
    if let Some(store) = &plan.object_store {
        summary["object_store"] = StoreLocation::Directory(store.clone()).to_string().into();
    }
    summary
}

fn serving_lines(plan: &ClusterPlan, program: &str, topics: &[String]) -> Vec<String> {
    let bootstrap = plan.addresses(Role::Broker);
    let at = connection_args(plan);
    let replication_factor = plan.replication_factor();
    let first_try = if topics.iter().any(|topic| topic == TOPIC) {
        format!("topic describe {TOPIC}")
    } else if plan.is_diskless {
        format!("topic create {TOPIC} --partitions 12")
    } else {
        format!("topic create {TOPIC} --partitions 12 --replication-factor {replication_factor}")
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
    if let Some(store) = &plan.object_store {
        lines.extend(if plan.is_diskless {
            tiered::diskless_lines(store)
        } else {
            tiered::example_lines(store, program, &at)
        });
    }
    lines
}

/// Returns commands for trying an ACL on the password user. That user can access any resource without an ACL.
fn acl_example_lines(plan: &ClusterPlan, program: &str) -> Vec<String> {
    let at = connection_args(plan);
    let name = password::USER_NAME;
    let with = plan.password_args();
    vec![
        String::new(),
        format!(
            "User:{name} authenticates with a password instead. This ACL lets {name} read the topic, but no \
         longer write to it:"
        ),
        format!("  {program} acl create --allow User:{name} --to read --topic {TOPIC}{at}"),
        format!("  echo hello | {program} produce {TOPIC}{with}"),
        format!("  {program} acl explain User:{name} write --topic {TOPIC}{at}"),
    ]
}

/// Replaces the ACL example, which would not work if the password was changed elsewhere.
fn auth_failure_lines(plan: &ClusterPlan, error: &CliError) -> Vec<String> {
    let name = password::USER_NAME;
    let mechanism = password::MECHANISM;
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

/// The options with which the example commands reach the first broker.
fn connection_args(plan: &ClusterPlan) -> String {
    let bootstrap = plan.addresses(Role::Broker);
    let first = bootstrap.split(',').next().unwrap_or_default();
    // Even the default address is named, because a profile may select another cluster.
    format!(" --bootstrap {first}{}", plan.certificate_args())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After a restart, the command must not suggest creating a topic that exists.
    #[test]
    fn suggested_command_depends_on_whether_the_topic_exists() {
        let args = UpArgs {
            controllers: 1,
            brokers: 2,
            dir: "d".into(),
            port: 9092,
            secure: false,
            tiered: false,
            diskless: false,
            console_port: 0,
            no_console: true,
            schema_registry_port: None,
            no_schema_registry: true,
            sets: vec![],
        };
        let plan = ClusterPlan::new(&args, "/d".into(), "c".to_owned()).unwrap();
        let tried = |topics: &[String]| serving_lines(&plan, "millrace", topics)[4].clone();
        assert_eq!(
            tried(&[]),
            "  millrace topic create orders --partitions 12 --replication-factor 2 --bootstrap 127.0.0.1:9092"
        );
        assert_eq!(
            tried(&["orders".to_owned()]),
            "  millrace topic describe orders --bootstrap 127.0.0.1:9092"
        );
    }
}
