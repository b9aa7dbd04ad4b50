//! Runs the nodes of a container as child processes, until a signal arrives or one of them exits.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use cli_admin::topic::create::{self, CreateTopicArgs};
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::retry::Retry;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{self, eprint, print};
use config::{BrokerSettings, InitialTopic, Role};
use futures::future::select_all;
use host::Process;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};

use super::advertised_listeners;
use super::configure::{self, ContainerPlan, RunArgs};
use super::pending_format::PendingFormat;
use cli_nodes::up::nodes::describe_exit;
use cli_nodes::up::orphans::exit_with_parent;

/// The time for which a topic of `KAFKA_CREATE_TOPICS` waits for enough brokers.
const CREATE_TOPIC_TIMEOUT: Duration = Duration::from_secs(60);

struct Node {
    role: Role,
    process: Child,
    /// True if a signal arrived while the node was stopping.
    was_signalled: bool,
}

/// The reason why the nodes were stopped.
#[derive(PartialEq)]
enum End {
    Signal,
    NewListeners,
}

/// Starts the nodes, and stops them in order.
///
/// # Errors
/// A node has exited by itself, or a topic cannot be created. The other node has been stopped then.
pub async fn run(args: &RunArgs) -> Result<(), CliError> {
    let mut signals = Interrupt::for_supervisor()?;
    loop {
        let mut pending = PendingFormat::load()?;
        let plan = match configure::plan(args, &pending) {
            Err(error) if pending.advertised_listeners.is_some() => {
                eprint(&format!(
                    "warning: dropping the advertised.listeners of kafka-configs: {error}"
                ));
                pending.advertised_listeners = None;
                pending.store()?;
                continue;
            }
            plan => plan?,
        };
        if run_nodes(&plan, pending.advertised_listeners.as_deref(), &mut signals).await? == End::Signal {
            return Ok(());
        }
        eprint("restarting with the advertised.listeners of kafka-configs");
    }
}

async fn run_nodes(
    plan: &ContainerPlan,
    advertised: Option<&str>,
    signals: &mut Interrupt,
) -> Result<End, CliError> {
    let topics = topic_requests(plan)?;
    terminal::set_non_blocking();
    let mut nodes = Vec::new();
    for (role, config) in &plan.nodes {
        let process = start_node(*role, config)
            .map_err(|error| CliError::io(&format!("cannot start millrace-{}", role.name()), &error))?;
        nodes.push(Node {
            role: *role,
            process,
            was_signalled: false,
        });
    }
    let broker_pid = nodes.last().and_then(|node| node.process.id());
    let node_pids = Vec::from_iter(nodes.iter().filter_map(|node| node.process.id()));
    let startup = async {
        if let Some((broker, pid)) = plan.broker.as_ref().zip(broker_pid) {
            announce_when_ready(broker, Process::from_pid(pid), &topics).await?;
            announce_as_zookeeper(advertised);
        }
        advertised_listeners::changed(advertised).await;
        Ok(End::NewListeners)
    };
    let mut outcome = tokio::select! {
        ended = startup => ended,
        error = first_exit(&mut nodes) => Err(error),
        error = reap_orphans(&node_pids) => Err(CliError::io("cannot handle SIGCHLD", &error)),
        () = signals.recv() => Ok(End::Signal),
    };
    // The broker needs its controller for a controlled shutdown.
    for node in nodes.iter_mut().rev() {
        let stopped = node.stop(signals).await;
        if node.was_signalled && outcome.is_ok() {
            outcome = Ok(End::Signal);
        }
        outcome = outcome.and_then(|end| stopped.map(|()| end));
    }
    outcome
}

/// Passes the configuration as an anonymous file, which keeps its secrets off the disk, and can be read again.
fn start_node(role: Role, config: &str) -> io::Result<Child> {
    let program = std::env::current_exe()?.with_file_name(format!("millrace-{}", role.name()));
    let mut command = Command::new(program);
    command
        .args(["--config", "/dev/stdin"])
        .stdin(anonymous_file(config)?)
        // A terminal's Ctrl-C must reach only this process, which stops the nodes in the right order.
        .process_group(0)
        .kill_on_drop(true);
    // A node warns about each of Kafka's variables, but a config provider may need some.
    for (name, _) in host::env_vars() {
        if name.starts_with("KAFKA_") && !config.contains(&name) {
            command.env_remove(name);
        }
    }
    exit_with_parent(&mut command).spawn()
}

fn anonymous_file(text: &str) -> io::Result<OwnedFd> {
    let file = memfd_create("server.properties", MemfdFlags::CLOEXEC)?;
    let mut rest = text.as_bytes();
    while !rest.is_empty() {
        rest = &rest[rustix::io::write(&file, rest)?..];
    }
    Ok(file)
}

async fn first_exit(nodes: &mut [Node]) -> CliError {
    let exits = nodes.iter_mut().map(|node| Box::pin(node.process.wait()));
    let (status, index, _) = select_all(exits).await;
    exit_error(nodes[index].role, status)
}

/// PID 1 inherits every process whose parent has exited, such as the helpers of a health check. As zombies, they would use up the
/// container's limit of processes.
async fn reap_orphans(node_pids: &[u32]) -> io::Error {
    let mut exits = match signal(SignalKind::child()) {
        Ok(exits) => exits,
        Err(error) => return error,
    };
    loop {
        exits.recv().await;
        let others = Process::all()
            .into_iter()
            .filter(|process| !node_pids.contains(&process.pid()));
        for pid in others.filter_map(|process| Pid::from_raw(process.pid().cast_signed())) {
            // This fails for a process that is not a child.
            let _ = waitpid(Some(pid), WaitOptions::NOHANG);
        }
    }
}

fn exit_error(role: Role, status: io::Result<ExitStatus>) -> CliError {
    let is_misconfigured = status.as_ref().is_ok_and(|status| status.code() == Some(2));
    let status = status.map_or_else(|error| error.to_string(), describe_exit);
    let message = format!(
        "the {} has exited ({status}); its log above has the cause",
        role.name()
    );
    if is_misconfigured {
        CliError::usage(message)
    } else {
        CliError::Failed(message)
    }
}

impl Node {
    /// Sends SIGTERM, and again for each further signal, which makes a node stop without waiting for others.
    async fn stop(&mut self, signals: &mut Interrupt) -> Result<(), CliError> {
        // The process has no ID once it is reaped, so the ID is never that of another process.
        while let Some(pid) = self.process.id().and_then(|pid| Pid::from_raw(pid.cast_signed())) {
            kill_process(pid, Signal::TERM)
                .map_err(|error| CliError::io("cannot send SIGTERM", &error.into()))?;
            tokio::select! {
                status = self.process.wait() => {
                    if !status.as_ref().is_ok_and(is_orderly) {
                        return Err(exit_error(self.role, status));
                    }
                }
                () = signals.recv() => self.was_signalled = true,
            }
        }
        Ok(())
    }
}

/// A node that is still starting has no signal handler yet.
fn is_orderly(status: &ExitStatus) -> bool {
    status.success() || status.signal() == Some(Signal::TERM.as_raw())
}

/// A broker listens only once it is unfenced.
async fn announce_when_ready(
    broker: &BrokerSettings,
    process: Process,
    topics: &[CreateTopicArgs],
) -> Result<(), CliError> {
    let last_port = Vec::from_iter(broker.listeners.last().map(|listener| listener.bind.port));
    let is_listening = async || process.owns_any_socket(&host::listening_sockets(&last_port));
    Retry::every(Duration::from_millis(10))
        .with_max_backoff(Duration::from_millis(40))
        .poll_while(is_listening, |is_listening| !is_listening)
        .await;
    for topic in topics {
        create_topic(topic)
            .await
            .map_err(|error| CliError::Failed(format!("KAFKA_CREATE_TOPICS: {error}")))?;
    }
    // The image's start script runs its init scripts until a start has succeeded.
    if let Some(path) = host::env_var("MILLRACE_STARTED_FILE")
        && let Err(error) = host::publish_private_file(path.as_ref(), b"")
    {
        eprint(&format!(
            "warning: the init scripts will run again at the next start: {path}: {error}"
        ));
    }
    // The modules of Testcontainers wait for one of these three phrases of Kafka's log.
    print(&format!(
        "[KafkaServer id={}] started: Kafka Server started, Transitioning from RECOVERY to RUNNING",
        broker.node_id
    ));
    Ok(())
}

/// The Confluent module of Testcontainers for Rust waits for one phrase, changes the listeners, and waits for another.
fn announce_as_zookeeper(advertised: Option<&str>) {
    if advertised_listeners::can_change() {
        print("for Testcontainers, which waits for these words of ZooKeeper: Creating new log file");
    }
    if advertised.is_some() {
        print(
            "for Testcontainers, which waits for these words: Checking need to trigger auto leader balancing",
        );
    }
}

/// Retries, because the other brokers may still be starting.
async fn create_topic(topic: &CreateTopicArgs) -> Result<(), CliError> {
    let attempt = async || {
        let mut client = Client::connect(&topic.at.conn_config()?).await?;
        create::create(&mut client, topic, &mut eprint).await.map(drop)
    };
    let Err(error) = attempt().await else {
        return Ok(());
    };
    eprint(&format!(
        "KAFKA_CREATE_TOPICS: {error}; retrying for {} s",
        CREATE_TOPIC_TIMEOUT.as_secs()
    ));
    Retry::every(Duration::from_millis(500))
        .with_timeout(CREATE_TOPIC_TIMEOUT)
        .poll_while(attempt, Result::is_err)
        .await
}

/// # Errors
/// There are topics to create, but no listener that needs no credentials.
fn topic_requests(plan: &ContainerPlan) -> Result<Vec<CreateTopicArgs>, CliError> {
    let Some(broker) = &plan.broker else {
        return Ok(Vec::new());
    };
    if plan.topics.is_empty() {
        return Ok(Vec::new());
    }
    let mut listeners = broker.listeners.iter();
    let Some(open) = listeners.find(|listener| listener.tls.is_none() && listener.sasl.is_none()) else {
        let reason =
            "KAFKA_CREATE_TOPICS needs a PLAINTEXT listener; create the topics with kafka-topics instead";
        return Err(CliError::usage(reason));
    };
    let host = open
        .bind
        .host
        .as_deref()
        .filter(|host| !["0.0.0.0", "::"].contains(host));
    let address = Address {
        host: host.unwrap_or("localhost").to_owned(),
        port: open.bind.port,
    };
    let request = |topic: &InitialTopic| CreateTopicArgs {
        at: BootstrapArgs {
            bootstrap: vec![CommaList(vec![address.clone()])],
            command_config: None,
        },
        name: topic.name.clone(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: Vec::from_iter(
            topic
                .cleanup_policy
                .clone()
                .map(|policy| ("cleanup.policy".to_owned(), policy)),
        ),
        if_not_exists: true,
        dry_run: false,
    };
    Ok(plan.topics.iter().map(request).collect())
}
