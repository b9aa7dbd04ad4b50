//! `millrace kubernetes`: the few tasks that manifests cannot express, for an image without a shell. Nodes themselves
//! never talk to Kubernetes.
//!
//! `api` is the client and `addresses` interprets its objects. `locate` runs before a node, `scale` as its sidecar,
//! `secrets` once per cluster, `jobs` and `smoke` in short-lived pods, and `signal` for a drill.

mod absent_voters;
mod addresses;
pub(crate) mod api;
mod blocked;
mod credentials;
mod dns;
mod jobs;
mod locate;
mod passwords;
mod scale;
mod secrets;
mod secrets_loop;
mod signal;
mod smoke;
#[cfg(test)]
mod tests;
mod user_secrets;

use std::path::PathBuf;

use clap::Subcommand;
use cli_admin::partition::balance::BalanceArgs;
use cli_client::options::{BootstrapArgs, parse_key_value};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{Style, eprint, print_json};

use self::api::InClusterClient;
use self::jobs::AwaitedService;

/// Subcommands that run inside a pod.
#[derive(Debug, Subcommand)]
pub enum KubernetesCommand {
    /// Create the cluster's Secrets, and keep running to renew its certificates and set its users' passwords.
    Secrets(secrets::SecretsArgs),
    /// Write the settings that only Kubernetes knows: a broker's rack and external address, or a controller's list of
    /// voters. First wait until the pod's name resolves to its address.
    Locate(locate::LocateArgs),
    /// Run as a node's sidecar. When a scale-down removes the pod, drain the broker or remove the controller.
    Scale(scale::ScaleArgs),
    /// Wait until `scale` in this pod allows the node to shut down.
    Leave,
    /// Reject unknown configuration keys and invalid values, before a rollout.
    Check {
        /// A key of the node; may be repeated.
        #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
        set: Vec<(String, String)>,
    },
    /// Wait until all brokers of the StatefulSet serve requests.
    Wait {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The number of brokers.
        #[arg(long, value_name = "N")]
        brokers: i32,
        /// Also wait until each of them serves the schema registry.
        #[arg(long)]
        schema_registry: bool,
    },
    /// Run `partition balance` if a broker has less than half the average number of replicas.
    Rebalance(BalanceArgs),
    /// Produce a record to a temporary topic and consume it, for `helm test`.
    Test(smoke::TestArgs),
    /// Sleep until stopped, to keep the drill pod running.
    Stay,
    /// Kill or pause the node process of a pod on this worker node, for a drill.
    Signal(signal::SignalArgs),
    /// Change the owner of a volume's top directory, for storage that ignores fsGroup.
    Own {
        /// Mount points of the volumes.
        #[arg(value_name = "DIR", required = true)]
        volumes: Vec<PathBuf>,
        /// Numeric user id of the new owner.
        #[arg(long, value_name = "UID")]
        user: u32,
    },
}

/// Runs a `kubernetes` subcommand.
///
/// # Errors
/// Fails outside a pod, or if a file cannot be written. Failed Kubernetes requests are reported and retried.
pub fn run(command: &KubernetesCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(async move {
        execute(command, style).await?;
        // Only a rebalance has more to report than that it has succeeded.
        if style == Style::Json && !matches!(command, KubernetesCommand::Rebalance(_)) {
            print_json(&serde_json::json!({ "succeeded": true }));
        }
        Ok(())
    })
}

async fn execute(command: &KubernetesCommand, style: Style) -> Result<(), CliError> {
    // A container's first process ignores signals unless it installs handlers.
    let mut interrupt = Interrupt::new()?;
    match command {
        KubernetesCommand::Secrets(args) => {
            let api = InClusterClient::from_env()?;
            tokio::select! {
                never = secrets_loop::run(&api, args) => match never {},
                () = interrupt.recv() => Ok(()),
            }
        }
        KubernetesCommand::Locate(args) => {
            finish(locate::run(&InClusterClient::from_env()?, args), interrupt).await
        }
        KubernetesCommand::Check { set } => jobs::check_keys(set),
        KubernetesCommand::Wait {
            at,
            brokers,
            schema_registry,
        } => {
            let service = if *schema_registry {
                AwaitedService::SchemaRegistry
            } else {
                AwaitedService::Kafka
            };
            finish(jobs::wait_for_brokers(at, *brokers, service), interrupt).await
        }
        KubernetesCommand::Rebalance(args) => finish(jobs::rebalance(args, style), interrupt).await,
        KubernetesCommand::Test(args) => finish(smoke::run(args, style), interrupt).await,
        KubernetesCommand::Scale(args) => {
            scale::run(&InClusterClient::from_env()?, args, &mut interrupt).await
        }
        KubernetesCommand::Leave => {
            tokio::select! {
                () = scale::await_shutdown_approval() => Ok(()),
                () = interrupt.recv() => Ok(()),
            }
        }
        KubernetesCommand::Stay => {
            interrupt.recv().await;
            Ok(())
        }
        KubernetesCommand::Signal(args) => signal::run(args, &mut interrupt).await,
        KubernetesCommand::Own { volumes, user } => {
            // Storage that rejects this may still be writable, and the node reports it if not.
            for volume in volumes {
                if let Err(error) = host::set_owner(volume, *user) {
                    eprint(&format!(
                        "cannot change the owner of {}: {error}",
                        volume.display()
                    ));
                }
            }
            Ok(())
        }
    }
}

/// Runs a task that has failed if a signal interrupts it.
async fn finish(
    task: impl Future<Output = Result<(), CliError>>,
    mut interrupt: Interrupt,
) -> Result<(), CliError> {
    tokio::select! {
        outcome = task => outcome,
        () = interrupt.recv() => Err(CliError::Failed("interrupted".into())),
    }
}
