//! `millrace kubernetes`: the few tasks that manifests cannot express, for an image without a shell. Nodes themselves
//! never talk to Kubernetes.
//!
//! `api` is the client and `addresses` interprets its objects. `locate` runs before a node, `scale` as its sidecar,
//! `secrets` once per cluster, and `signal` for a drill.

mod addresses;
pub(crate) mod api;
mod locate;
mod scale;
mod secrets;
mod signal;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use clap::Subcommand;

use self::api::InClusterClient;
use crate::error::CliError;
use crate::terminal::eprint;
use crate::terminal::interrupt::Interrupt;

/// Subcommands that run inside a pod.
#[derive(Debug, Subcommand)]
pub enum KubernetesCommand {
    /// Create the cluster's Secrets, and keep running to renew its certificates.
    Secrets(secrets::SecretsArgs),
    /// Write the settings that only Kubernetes knows: a broker's rack and external address, or a controller's list of
    /// voters.
    Locate(locate::LocateArgs),
    /// Run as a node's sidecar. When a scale-down removes the pod, drain the broker or remove the controller.
    Scale(scale::ScaleArgs),
    /// Wait until `scale` in this pod allows the node to shut down.
    Leave,
    /// Sleep until stopped, to keep the drill pod running.
    Stay,
    /// Kill or pause the node process of a pod on this worker node, for a drill.
    Signal(signal::SignalArgs),
    /// Change the owner of a volume's top directory, for storage that ignores fsGroup.
    Own {
        /// Mount point of the volume.
        #[arg(value_name = "DIR")]
        volume: PathBuf,
        /// Numeric user id of the new owner.
        #[arg(long, value_name = "UID")]
        user: u32,
    },
}

/// Runs a `kubernetes` subcommand.
///
/// # Errors
/// Fails outside a pod, or if a file cannot be written. Failed Kubernetes requests are reported and retried.
pub async fn run(command: &KubernetesCommand) -> Result<(), CliError> {
    // A container's first process ignores signals unless it installs handlers.
    let mut interrupt = Interrupt::new()?;
    match command {
        KubernetesCommand::Secrets(args) => {
            let api = InClusterClient::from_env()?;
            tokio::select! {
                never = secrets::reconcile_loop(&api, args) => match never {},
                () = interrupt.recv() => Ok(()),
            }
        }
        KubernetesCommand::Locate(args) => {
            let api = InClusterClient::from_env()?;
            tokio::select! {
                written = locate::run(&api, args) => written,
                () = interrupt.recv() => Err(CliError::Failed("interrupted before the file was written".into())),
            }
        }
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
        KubernetesCommand::Own { volume, user } => {
            // Storage that rejects this may still be writable, and the node reports it if not.
            if let Err(error) = host::set_owner(volume, *user) {
                eprint(&format!(
                    "cannot change the owner of {}: {error}",
                    volume.display()
                ));
            }
            Ok(())
        }
    }
}
