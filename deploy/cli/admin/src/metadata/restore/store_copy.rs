//! Downloads the newest metadata copy from an object store that no cluster writes to any more.

use std::collections::BTreeSet;

use cli_io::error::CliError;
use cli_io::terminal::escape_control;
use grpc::backup::Backup;
use metadata::image::Image;
use object_store_client::Store;
use remote_log::format::StoreIdentity;
use remote_log::keys::{IDENTITY, METADATA, WAL, parse_metadata_copy};

use crate::store::identity::read_identity;
use crate::store::objects::{list_all, read};

/// Returns the newest copy and its image, unless a copy or a WAL object appears during `observation`.
///
/// # Errors
/// Also fails if the store is unreadable, or the copy is missing, damaged or from another store.
pub async fn download(
    store: &Store,
    observation: impl Future<Output = ()>,
) -> Result<(Backup, Image), CliError> {
    let before = list_copies_and_wals(store).await?;
    let Some(key) = before.iter().rfind(|key| parse_metadata_copy(key).is_some()) else {
        return Err(CliError::Failed(
            "the object store has no metadata copy; check object.store.url, including its prefix".to_owned(),
        ));
    };
    observation.await;
    let after = list_copies_and_wals(store).await?;
    if let Some(new) = after.difference(&before).next() {
        return Err(CliError::Failed(format!(
            "a cluster still writes to the object store ({} is new); stop all of its brokers and controllers, and run \
             this command again",
            escape_control(new)
        )));
    }
    let unusable = |reason: String| {
        CliError::Failed(format!(
            "cannot restore {key}: {reason}; check object.store.url, or pass a backup to `millrace metadata restore`"
        ))
    };
    let backup = Backup::decode(&read(store, key).await?).map_err(|error| unusable(error.to_string()))?;
    let image = backup.image().map_err(|error| unusable(error.to_string()))?;
    let identity = read_identity(store).await?.map_err(|error| {
        CliError::Failed(format!(
            "the object `{IDENTITY}` {error}; restore it, or run `millrace store rebuild-identity`"
        ))
    })?;
    check_identity(&identity, &image).map_err(unusable)?;
    Ok((backup, image))
}

/// Compares the store ID, as the brokers do. The founding ID changes with every restore.
fn check_identity(identity: &StoreIdentity, image: &Image) -> Result<(), String> {
    if image
        .remote
        .store
        .is_some_and(|store| store.id == identity.store_id)
    {
        Ok(())
    } else {
        Err(format!(
            "it was written for another store than this one, which belongs to cluster {}",
            escape_control(&identity.cluster_id)
        ))
    }
}

async fn list_copies_and_wals(store: &Store) -> Result<BTreeSet<String>, CliError> {
    let mut keys = BTreeSet::new();
    for prefix in [METADATA, WAL] {
        keys.extend(list_all(store, prefix).await?.into_iter().map(|(key, _)| key));
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use config::StoreLocation;
    use ids::{MetadataOffset, Uuid};
    use metadata::remote_log::AttachedStore;
    use remote_log::keys::metadata_copy;

    use super::*;

    /// Returns the error for a store with damaged copies at these offsets, to which `written` is added meanwhile.
    async fn rejection(offsets: &[i64], written: &str) -> String {
        let root = tempfile::tempdir().unwrap();
        let store = Store::open(&StoreLocation::Directory(root.path().to_owned())).unwrap();
        for offset in offsets {
            store
                .create(&metadata_copy(MetadataOffset(*offset)), "x".into())
                .await
                .unwrap();
        }
        let write = async { store.create(written, "x".into()).await.unwrap() };
        download(&store, write).await.map(drop).unwrap_err().to_string()
    }

    #[tokio::test]
    async fn a_new_copy_or_wal_object_stops_the_restore() {
        assert!(rejection(&[9], "wal/1/2").await.contains("still writes"));
        assert!(
            rejection(&[9], &metadata_copy(MetadataOffset(10)))
                .await
                .contains("still writes")
        );
    }

    #[tokio::test]
    async fn a_missing_or_damaged_newest_copy_is_reported() {
        assert!(rejection(&[], "checks/1").await.contains("no metadata copy"));
        let message = rejection(&[9, 10], "checks/1").await;
        assert!(
            message.contains("cannot restore metadata/00000000000000000010"),
            "{message}"
        );
    }

    #[test]
    fn the_copy_must_name_this_store() {
        let identity = |id| StoreIdentity {
            store_id: Uuid(id),
            cluster_id: "shop".to_owned(),
            founding_id: String::new(),
        };
        let mut image = Image::default();
        assert!(check_identity(&identity(1), &image).is_err());
        image.remote.store = Some(AttachedStore {
            id: Uuid(1),
            copied_offset: MetadataOffset(0),
        });
        assert!(check_identity(&identity(1), &image).is_ok());
        assert!(check_identity(&identity(2), &image).is_err());
    }
}
