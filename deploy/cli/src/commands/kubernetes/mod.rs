//! `millrace kubernetes`: the little that manifests cannot say themselves, in an image without a shell. Nodes know nothing of it,
//! and never speak to Kubernetes.
//!
//! `api` asks Kubernetes, `places` reads its answers; `locate` runs before a node, `scale` beside it, `secrets` beside the cluster,
//! `signal` for a drill.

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

/// What to do inside of a pod.
#[derive(Debug, Subcommand)]
pub enum KubernetesCommand {
    /// Make the Secrets of a cluster, and stay to renew its certificates.
    Secrets(secrets::SecretsArgs),
    /// Write the keys that only Kubernetes knows: a broker's rack and its address for clients outside, a controller's fellows.
    Locate(locate::LocateArgs),
    /// Stay beside a node; when a scale-down takes its pod, drain the broker or remove the controller.
    Scale(scale::ScaleArgs),
    /// Wait until `scale` in this pod lets the node go.
    Leave,
    /// Stay until told to stop, as the pod in which drills are run.
    Stay,
    /// Kill or stop the node of a pod on this machine, for a drill.
    Signal(signal::SignalArgs),
    /// Give the top of a volume to a user, where the storage does not heed fsGroup.
    Own {
        /// Where it is mounted.
        #[arg(value_name = "DIR")]
        volume: PathBuf,
        /// By number.
        #[arg(long, value_name = "UID")]
        user: u32,
    },
}

/// Carries out a command inside of a pod.
///
/// # Errors
/// When this is no pod, or a file cannot be written. What Kubernetes does not answer is told, and asked again.
pub async fn run(command: &KubernetesCommand) -> Result<(), CliError> {
    // No signal ends the first process of a container by itself.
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
            // Storage that refuses it may be writable all the same, and the node says so if it is not.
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
