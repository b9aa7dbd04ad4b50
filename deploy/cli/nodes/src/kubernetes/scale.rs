//! `kubernetes scale`: removes a node from the cluster before a scale-down deletes its pod, and adds it back if the pod
//! returns. It runs in its own container, so that the process that serves clients has no Kubernetes access. The node's
//! preStop hook, `kubernetes leave`, waits for it.
//!
//! This module must not delay a pod that stops for another reason. Scaling to zero stops a cluster and drains nothing.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use cli_admin::reassignment::cluster_state::ClusterState;
use cli_admin::reassignment::drain;
use cli_admin::reassignment::executor::ThrottleArgs;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::controller_set::ControllerQuery;
use cli_client::describe;
use cli_client::options::BootstrapArgs;
use cli_client::retry::Retry;
use cli_client::voters;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::interrupt::Interrupt;
use findings::snapshot::BrokerView;
use grpc::v1::VoterChange;
use host::{Clock as _, Disk as _, OsClock, OsDisk, replace_file};
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

use super::absent_voters;
use super::addresses::{parse_pod_name, replicas_of};
use super::api::{ApiError, KubeApi};
use super::blocked::{self, BlockedReason};

/// The in-pod address that the preStop hook connects to. The node may stop when the connection closes.
const PRE_STOP_ADDRESS: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 9405);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time that a terminating pod waits for the API server to show whether this is a scale-down.
const API_TIMEOUT: Duration = Duration::from_secs(20);
/// A scale-down is blocked after this many consecutive failures. Fewer are normal during an election.
const FAILURES_UNTIL_BLOCKED: u32 = 5;
/// Kubernetes deletes an Event after an hour, so it is repeated about every ten minutes.
const FAILURES_PER_EVENT: u32 = 600;
/// A drain that has run this long was not rejected.
const ACCEPTED_AFTER: Duration = Duration::from_secs(30);

/// Options of `scale`.
#[derive(Debug, Args)]
pub struct ScaleArgs {
    /// Name of the node's pod. A broker's node.id is the pod's ordinal.
    #[arg(long, value_name = "NAME")]
    pod: String,
    /// Marker file on the node's volume, which exists from a scale-down until the node has rejoined.
    #[arg(long, value_name = "FILE")]
    mark: PathBuf,
    /// The marker file is deleted with the pod, so undo a cancelled scale-down before the pod stops.
    #[arg(long)]
    ephemeral: bool,
    /// The node.id, if the node is a controller.
    #[arg(long, value_name = "ID", requires = "controllers")]
    controller: Option<i32>,
    /// Addresses of the controllers.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    controllers: Vec<Address>,
    /// Report a blocked scale-down on this port, at /metrics and /readyz.
    #[arg(long, value_name = "PORT")]
    report_port: Option<u16>,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    #[command(flatten)]
    pace: ThrottleArgs,
}

/// The preStop hook. If nothing is listening, the sidecar has finished or cannot help.
pub async fn await_shutdown_approval() {
    if let Ok(mut socket) = TcpStream::connect(PRE_STOP_ADDRESS).await {
        // Any end of the connection counts as approval.
        let _ = socket.read(&mut [0]).await;
    }
}

/// Runs until the pod terminates.
pub async fn run(api: &impl KubeApi, args: &ScaleArgs, interrupt: &mut Interrupt) -> Result<(), CliError> {
    let (set, ordinal) = parse_pod_name(&args.pod).map_err(CliError::usage)?;
    let socket = TcpListener::bind(PRE_STOP_ADDRESS).await;
    let socket = socket
        .map_err(|error| CliError::io(&format!("cannot listen on port {}", PRE_STOP_ADDRESS.1), &error))?;
    let pod = Pod {
        args,
        set,
        ordinal,
        blocked: Arc::default(),
    };
    if let Some(port) = args.report_port {
        let endpoint = observe::bind("::", port)
            .map_err(|error| CliError::io(&format!("cannot listen on port {port}"), &error))?;
        task::spawn(endpoint.serve(Arc::<BlockedReason>::clone(&pod.blocked)));
    }
    loop {
        let rejoin = async {
            pod.maybe_rejoin(api).await;
            if args.controller.is_some() && ordinal == 0 {
                absent_voters::watch(api, set, || pod.controllers()).await;
            }
            std::future::pending().await
        };
        let hook = tokio::select! {
            // The hook also runs when only the node's container restarts.
            hook = socket.accept() => Some(hook),
            () = interrupt.recv() => None,
            () = rejoin => None,
        };
        pod.on_terminate(api).await;
        *pod.blocked.0.lock() = None;
        if hook.is_none() {
            return Ok(());
        }
    }
}

/// Returns the new replica count if a scale-down removes this pod.
pub async fn scaled_down(api: &impl KubeApi, set: &str, ordinal: i32) -> Result<Option<i32>, ApiError> {
    match replicas_of(api, set).await {
        Ok(replicas) => Ok((1..=ordinal).contains(&replicas).then_some(replicas)),
        // The release is being deleted.
        Err(reason) if reason.is_denied() => Ok(None),
        Err(reason) => Err(reason),
    }
}

/// Returns the brokers that a scale-down removes, highest id first, and the one whose pod drains them all: the lowest
/// running id.
pub fn leaving_brokers(brokers: &[BrokerView], set: &str, replicas: i32) -> (Vec<i32>, Option<i32>) {
    let is_leaving = |broker: &&BrokerView| {
        replicas <= broker.id && broker.endpoint.starts_with(&format!("{set}-{}.", broker.id))
    };
    let all = || brokers.iter().filter(is_leaving);
    let drainer = all().min_by_key(|broker| (broker.fenced, broker.id));
    (
        all().rev().map(|broker| broker.id).collect(),
        drainer.map(|broker| broker.id),
    )
}

enum Departure {
    Done,
    /// The pod with this ordinal drains all leaving brokers.
    DrainedBy(i32),
}

struct Pod<'a> {
    args: &'a ScaleArgs,
    set: &'a str,
    ordinal: i32,
    blocked: Arc<BlockedReason>,
}

impl Pod<'_> {
    /// Returns when the node may stop. A broker that cannot be drained keeps serving until the StatefulSet is scaled up
    /// again or the pod is killed.
    async fn on_terminate(&self, api: &impl KubeApi) {
        let poll = async || scaled_down(api, self.set, self.ordinal).await;
        let mut seen = Retry::every(POLL_INTERVAL)
            .with_timeout(API_TIMEOUT)
            .poll_while(poll, Result::is_err)
            .await;
        while let Ok(Some(replicas)) = seen {
            if let Err(error) = replace_file(&OsDisk, &self.args.mark, &[]) {
                eprint(&format!(
                    "cannot write {}: {error}; if the pod returns, add its node back to the cluster manually",
                    self.args.mark.display()
                ));
            }
            let is_unchanged = |now: &Result<Option<i32>, ApiError>| {
                now.as_ref().ok().is_none_or(|now| *now == Some(replicas))
            };
            seen = tokio::select! {
                () = self.leave(api, replicas) => return eprint("the node has left the cluster"),
                changed = Retry::every(POLL_INTERVAL).poll_while(poll, is_unchanged) => changed,
            };
        }
        if self.args.ephemeral
            && tokio::time::timeout(API_TIMEOUT, self.maybe_rejoin(api))
                .await
                .is_err()
        {
            eprint(&format!(
                "cannot cancel the drain; if the pod returns, run `millrace broker drain {} --cancel`",
                self.ordinal
            ));
        }
        if let Err(reason) = seen {
            eprint(&format!(
                "cannot check for a scale-down, so the pod stops without removing its node from the \
             cluster: {reason}"
            ));
        }
    }

    /// Retries until the node has left the cluster, and reports a failure that persists.
    async fn leave(&self, api: &impl KubeApi, replicas: i32) {
        let mut retry = Retry::every(POLL_INTERVAL);
        let mut failures = 0;
        loop {
            let mut attempt = std::pin::pin!(self.try_leave(replicas));
            let early = tokio::time::timeout(ACCEPTED_AFTER, &mut attempt).await;
            // A drain that was accepted reports by itself whether it is blocked.
            if !matches!(early, Ok(Err(_))) {
                failures = 0;
            }
            if matches!(early, Ok(Ok(_))) || (early.is_err() && self.args.controller.is_some()) {
                *self.blocked.0.lock() = None;
            }
            let outcome = match early {
                Ok(outcome) => outcome,
                Err(_) => attempt.await,
            };
            let reason = match outcome {
                Ok(Departure::Done) => return,
                Ok(Departure::DrainedBy(other)) => format!(
                    "the pod {}-{other} is draining this broker too; see its log for the progress",
                    self.set
                ),
                Err(error) => {
                    failures += 1;
                    self.report_failure(api, failures, &error.to_string()).await;
                    error.to_string()
                }
            };
            retry.backoff_with_reason(async || reason).await;
        }
    }

    async fn report_failure(&self, api: &impl KubeApi, failures: u32, reason: &str) {
        *self.blocked.0.lock() = (failures >= FAILURES_UNTIL_BLOCKED).then(|| reason.to_owned());
        let write_event = async {
            let set = api.get("statefulsets", self.set).await?.unwrap_or_default();
            api.write(
                "events",
                &blocked::event(&set, &self.args.pod, reason, OsClock::new().wall()),
            )
            .await
        };
        if failures % FAILURES_PER_EVENT == FAILURES_UNTIL_BLOCKED
            && let Err(error) = write_event.await
        {
            eprint(&error.to_string());
        }
    }

    async fn try_leave(&self, replicas: i32) -> Result<Departure, CliError> {
        if let Some(id) = self.args.controller {
            self.change_voter(VoterChange::Remove, id).await?;
            return Ok(Departure::Done);
        }
        match leaving_brokers(&self.brokers().await?, self.set, replicas) {
            (all, _) if !all.contains(&self.ordinal) => Ok(Departure::Done),
            (_, Some(other)) if other != self.ordinal => Ok(Departure::DrainedBy(other)),
            (all, _) => {
                let on_blocked = |reason| *self.blocked.0.lock() = reason;
                let conn_config = self.args.bootstrap.conn_config()?;
                drain::run(&conn_config, &all, self.args.pace, &on_blocked).await?;
                Ok(Departure::Done)
            }
        }
    }

    /// Undoes the effects of a scale-down, but never an operator's changes.
    async fn maybe_rejoin(&self, api: &impl KubeApi) {
        if !OsDisk.exists(&self.args.mark).unwrap_or(false) {
            return;
        }
        let is_wanted = async || {
            replicas_of(api, self.set)
                .await
                .is_ok_and(|replicas| self.ordinal < replicas)
        };
        Retry::every(POLL_INTERVAL)
            .poll_while(is_wanted, |is_wanted| !is_wanted)
            .await;
        let mut retry = Retry::every(POLL_INTERVAL);
        while let Err(error) = self.join().await {
            retry.backoff_with_reason(async || error.to_string()).await;
        }
        match OsDisk.remove_file(&self.args.mark) {
            Ok(()) => eprint("the node has rejoined the cluster"),
            Err(error) => eprint(&format!("{}: {error}", self.args.mark.display())),
        }
    }

    async fn join(&self) -> Result<(), CliError> {
        if let Some(id) = self.args.controller {
            return self.change_voter(VoterChange::Add, id).await;
        }
        let conn_config = self.args.bootstrap.conn_config()?;
        let state = ClusterState::fetch(&mut Client::connect(&conn_config).await?).await?;
        match state
            .brokers
            .get(&self.ordinal)
            .filter(|own| own.conn_config.is_some())
        {
            Some(own) if own.accepts_replicas => Ok(()),
            Some(_) => drain::cancel(&conn_config, &[self.ordinal]).await,
            None => Err(CliError::Failed("the broker is not serving yet".to_owned())),
        }
    }

    async fn brokers(&self) -> Result<Vec<BrokerView>, CliError> {
        let mut client = Client::connect(&self.args.bootstrap.conn_config()?).await?;
        Ok(describe::describe_cluster(&mut client).await?.brokers)
    }

    /// Reloads the settings each time, because certificates are renewed.
    fn controllers(&self) -> Result<ConnectionConfig, CliError> {
        Ok(self
            .args
            .bootstrap
            .conn_config()?
            .with_brokers(self.args.controllers.clone()))
    }

    async fn change_voter(&self, change: VoterChange, id: i32) -> Result<(), CliError> {
        let query = ControllerQuery::new(self.controllers()?);
        voters::retry_change(Retry::every(POLL_INTERVAL), async || {
            voters::change_via_controllers(&query, change, id, false).await
        })
        .await
    }
}
