//! `millrace store rebuild-identity`: writes the object that identifies the store's cluster.

use clap::Args;
use cli_io::error::CliError;
use cli_io::terminal::{Style, escape_control, print, print_json};
use grpc::backup::Backup;
use object_store_client::{Store, StoreErrorKind};
use remote_log::format::{FormatError, StoreIdentity};
use remote_log::keys::{IDENTITY, METADATA, parse_metadata_copy};
use serde_json::json;

use super::objects::{list_all, read, request_failed};
use super::open::StoreConfigArgs;

/// Options of `rebuild-identity`.
#[derive(Debug, Args)]
pub struct RebuildIdentityArgs {
    #[command(flatten)]
    store: StoreConfigArgs,
    /// Write the object; without this flag, only show the plan.
    #[arg(long)]
    execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
}

/// Returns the store's identity, or the reason why it has none.
///
/// # Errors
/// Fails if the request fails.
pub async fn read_identity(store: &Store) -> Result<Result<StoreIdentity, FormatError>, CliError> {
    match store.get(IDENTITY, 0..StoreIdentity::BYTES_MAX).await {
        Ok(bytes) => Ok(StoreIdentity::decode(&bytes)),
        Err(error) if error.kind == StoreErrorKind::NotFound => Ok(Err(FormatError::Missing)),
        Err(error) => Err(request_failed(IDENTITY, &error)),
    }
}

/// Shows the identity that the store's metadata copy proves, and writes it if requested.
///
/// # Errors
/// Fails if the store has no usable copy. An empty bucket in place of the cluster's thus never gets the identity.
pub async fn run(args: &RebuildIdentityArgs, style: Style) -> Result<(), CliError> {
    let store = args.store.open()?;
    let (identity, problem) = match read_identity(&store).await? {
        Ok(identity) => (identity, None),
        Err(problem @ FormatError::UnknownVersion(_)) => {
            return Err(CliError::Failed(format!("the object `{IDENTITY}` {problem}")));
        }
        Err(problem) => (identity_from_copy(&store).await?, Some(problem)),
    };
    let executes = args.execute && problem.is_some();
    if executes {
        let written = store.put(IDENTITY, vec![identity.encode()]).await;
        written.map_err(|error| request_failed(IDENTITY, &error))?;
    }
    let cluster = escape_control(&identity.cluster_id);
    match (style, &problem) {
        (Style::Json, _) => print_json(&json!({
            "cluster_id": identity.cluster_id, "was_intact": problem.is_none(), "executed": executes,
        })),
        (Style::Text, None) => print(&format!(
            "The object `{IDENTITY}` is intact, and names cluster {cluster}."
        )),
        (Style::Text, Some(_)) if executes => {
            print(&format!("Wrote the object `{IDENTITY}` for cluster {cluster}."))
        }
        (Style::Text, Some(problem)) => print(&format!(
            "The object `{IDENTITY}` {problem}. With --execute, it is written again for cluster {cluster}."
        )),
    }
    Ok(())
}

async fn identity_from_copy(store: &Store) -> Result<StoreIdentity, CliError> {
    let copies = list_all(store, METADATA).await?;
    let Some((key, _)) = copies.iter().rfind(|(key, _)| parse_metadata_copy(key).is_some()) else {
        return Err(CliError::Failed(
            "the object store has no metadata copy, so nothing shows that it is a cluster's; check object.store.url, \
             and whether the bucket or the mount was replaced"
                .to_owned(),
        ));
    };
    let unusable = |reason: String| CliError::Failed(format!("cannot use {key}: {reason}"));
    let backup = Backup::decode(&read(store, key).await?).map_err(|error| unusable(error.to_string()))?;
    let image = backup.image().map_err(|error| unusable(error.to_string()))?;
    let attached = image
        .remote
        .store
        .ok_or_else(|| unusable("it names no store".to_owned()))?;
    Ok(StoreIdentity {
        store_id: attached.id,
        cluster_id: backup.cluster_id,
        founding_id: backup.founding_id,
    })
}
