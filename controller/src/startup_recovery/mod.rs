//! Inspects the metadata directory at startup. An intact directory is used, and an empty one is initialized. A damaged
//! one is renamed and kept, but only while the other controllers have a live quorum without this node. The controller
//! then replicates everything again as a new incarnation.
//!
//! Any single file may be empty or missing, so any trace shows that the directory was in a quorum: `meta.properties`
//! has a cluster ID only once the checkpoint file exists, and the checkpoint holds the last vote. This module must not delete
//! a log. `install_seed` replaces the log with a backup when an operator has requested that.

mod install_seed;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use config::{ControllerSettings, format_host_port};
use host::{Disk, Entropy, OpenMode};
use ids::DirectoryId;
use metadata::codec::NEWER_RELEASE_HINT;
use parking_lot::Mutex;

use crate::metadata_dir::MetadataDir;
use crate::quorum::{self, Dialer, PeerRegistry, QuorumConfig, RaftStorage, StorageLayout, StoreOpenError};

/// The metadata log's directory, named after Kafka's metadata partition.
pub const LOG_DIR: &str = "__cluster_metadata-0";
/// The name of a directory with a damaged log, before its number.
pub const DAMAGED_DIR_PREFIX: &str = "damaged-";
/// The start of the name of a directory with a log that a restore replaced.
pub const REPLACED_DIR_PREFIX: &str = "replaced-";
/// The sync checkpoint, which records the minimum that the log must contain.
const SYNC_CHECKPOINT_FILE: &str = "metadata.floor";
/// The time that the other controllers have to elect a leader, in case all started together.
const PEER_QUORUM_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause between probes for a leader.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// The reason why a directory cannot be used. Its display text follows "the metadata log".
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// The log is damaged, and there is no leader to replicate from.
    #[error(
        "is damaged: {0}; it was not replaced automatically, because the other controllers \
         have no quorum with a leader. Nothing was changed. Start the other controllers first; \
         if they are permanently lost, move this directory away manually and accept the loss of \
         metadata"
    )]
    Corrupt(String),
    /// The log is intact, but its cluster ID is unknown.
    #[error(
        "is intact, but its cluster ID is unknown: {0}. Set cluster.id to the value in the \
         brokers' meta.properties, and restart the controller"
    )]
    MissingClusterId(String),
    /// The log has metadata that only a later release can read.
    #[error("is intact, and must be kept, but {0}")]
    NewerRelease(String),
    /// The seed at this path cannot be installed.
    #[error(
        "cannot be restored from {0}: {1}. Start the controller with an empty directory, and \
         run `millrace metadata restore` again"
    )]
    UnusableSeed(PathBuf, String),
    /// The store cannot be opened.
    #[error("{0}")]
    Store(StoreOpenError),
}

impl From<StoreOpenError> for RecoveryError {
    fn from(reason: StoreOpenError) -> Self {
        match reason {
            StoreOpenError::Corrupt(reason) if reason.contains(NEWER_RELEASE_HINT) => {
                Self::NewerRelease(reason)
            }
            StoreOpenError::Corrupt(reason) => Self::Corrupt(reason),
            StoreOpenError::Io(_) => Self::Store(reason),
        }
    }
}

impl From<io::Error> for RecoveryError {
    fn from(fault: io::Error) -> Self {
        Self::Store(StoreOpenError::Io(fault))
    }
}

/// The result of inspecting the directory.
pub enum DirectoryContents {
    /// The storage is usable.
    Intact(Box<RaftStorage>),
    /// The directory has lost acknowledged data. The string is the evidence.
    Corrupt(String),
}

/// The startup inspection and recovery of a metadata directory.
pub struct StartupRecovery<'a> {
    settings: &'a ControllerSettings,
    disk: Arc<dyn Disk>,
    directory: MetadataDir,
    layout: StorageLayout,
    dial: Dialer,
    quorum_config: QuorumConfig,
}

impl<'a> StartupRecovery<'a> {
    /// Creates the recovery for a directory. `dial` connects to the other controllers.
    pub fn new(
        settings: &'a ControllerSettings,
        disk: Arc<dyn Disk>,
        directory: MetadataDir,
        dial: Dialer,
    ) -> StartupRecovery<'a> {
        let dir = directory.path();
        let layout = StorageLayout {
            // The checkpoint is outside the log directory, so that deleting only that directory is detected.
            checkpoint: dir.join(SYNC_CHECKPOINT_FILE),
            ..StorageLayout::in_dir(&dir.join(LOG_DIR))
        };
        StartupRecovery {
            settings,
            disk,
            directory,
            layout,
            dial,
            quorum_config: quorum_config(settings),
        }
    }

    /// Verifies the directory, and probes the peers for evidence of a rollback.
    ///
    /// # Errors
    /// [`RecoveryError`] if the state cannot be determined, or waiting would not help.
    pub async fn inspect(&mut self) -> Result<DirectoryContents, RecoveryError> {
        if let Some(storage) = self.install_stored_seed().await? {
            return Ok(DirectoryContents::Intact(Box::new(storage)));
        }
        let has_checkpoint = has_content(self.disk.as_ref(), &self.layout.checkpoint)?;
        let has_log = has_checkpoint || self.disk.exists(&self.directory.path().join(LOG_DIR))?;
        let missing_id = if has_log {
            self.directory.missing_id_reason()
        } else {
            None
        };
        let missing_id =
            missing_id.map(|reason| format!("meta.properties does not identify this directory: {reason}"));
        let has_cluster = self.directory.cluster_id().is_some();
        match missing_id.clone() {
            // A sole controller can restore its directory ID from its own log.
            Some(reason) if !self.quorum_config.is_standalone() || !has_checkpoint => {
                return Ok(DirectoryContents::Corrupt(reason));
            }
            None if has_cluster && !has_checkpoint && self.directory.missing_id_reason().is_none() => {
                return Ok(DirectoryContents::Corrupt(
                    "its floor file is missing or empty".into(),
                ));
            }
            _ => {}
        }
        let storage = match RaftStorage::open_with_retry(&self.disk, &self.layout).await {
            Ok(storage) => storage,
            Err(StoreOpenError::Corrupt(reason)) => return Ok(DirectoryContents::Corrupt(reason)),
            Err(reason) => return Err(reason.into()),
        };
        if !has_cluster && !storage.is_uninitialized() {
            let reason = missing_id.unwrap_or_else(|| "meta.properties has no cluster.id".into());
            if !self.quorum_config.is_standalone() {
                return Ok(DirectoryContents::Corrupt(reason));
            }
            if self.settings.cluster_id.is_none() {
                return Err(RecoveryError::MissingClusterId(reason));
            }
        }
        self.restore_directory_id(&storage)?;
        Ok(
            match quorum::detect_rollback(&self.read_only_peers(), &storage).await {
                None => DirectoryContents::Intact(Box::new(storage)),
                Some(reason) => DirectoryContents::Corrupt(reason),
            },
        )
    }

    /// Restores a sole controller's directory ID from its log, if `meta.properties` lost it. This is safe because no
    /// other voter can have acknowledged anything since.
    fn restore_directory_id(&mut self, storage: &RaftStorage) -> io::Result<()> {
        let named = storage.sole_voter_directory(self.settings.node_id);
        let named = named.and_then(|named| named.parse().ok()).map(DirectoryId);
        match named {
            Some(id) if self.quorum_config.is_standalone() && id != self.directory.id() => {
                tracing::warn!(directory = %id, "meta.properties had lost its directory ID; restoring the ID from the metadata log");
                self.directory.restore_id(id)
            }
            _ => Ok(()),
        }
    }

    /// Waits until the other controllers have a live quorum without this node.
    ///
    /// # Errors
    /// [`RecoveryError::Corrupt`] on timeout, or if there are no other controllers.
    pub async fn wait_for_peer_quorum(&self, reason: &str) -> Result<(), RecoveryError> {
        let peers = self.read_only_peers();
        let waiting = async {
            let mut ticks = tokio::time::interval(PROBE_INTERVAL);
            while !quorum::peers_have_leader(&peers).await {
                ticks.tick().await;
            }
        };
        let time = if self.quorum_config.is_standalone() {
            Duration::ZERO
        } else {
            PEER_QUORUM_TIMEOUT
        };
        let waited = tokio::time::timeout(time, waiting).await;
        waited.map_err(|_| RecoveryError::Corrupt(reason.to_owned()))
    }

    /// Moves the damaged files to a backup directory, and starts empty as a new incarnation.
    ///
    /// # Errors
    /// [`RecoveryError`].
    pub fn reinitialize(&mut self, entropy: &dyn Entropy) -> Result<RaftStorage, RecoveryError> {
        let disk = self.disk.as_ref();
        let dir = self.directory.path().to_owned();
        let backup_dir = create_backup_dir(disk, &dir, DAMAGED_DIR_PREFIX)?;
        // Assign the new ID first: an empty store with the old ID could vote twice in a term.
        self.directory.assign_new_id(&backup_dir, entropy)?;
        for name in [LOG_DIR, SYNC_CHECKPOINT_FILE] {
            if disk.exists(&dir.join(name))? {
                disk.rename(&dir.join(name), &backup_dir.join(name))?;
            }
        }
        disk.sync_dir(&backup_dir)?;
        disk.sync_dir(&dir)?;
        tracing::warn!(kept_as = %backup_dir.display(), "moved the damaged metadata log to a backup directory");
        Ok(RaftStorage::open(&self.disk, &self.layout)?)
    }

    /// Builds the peer registry with this node's final identity.
    ///
    /// # Errors
    /// I/O errors.
    pub fn into_peers(mut self, storage: &RaftStorage) -> Result<Arc<PeerRegistry>, RecoveryError> {
        if let (None, Some(configured)) = (self.directory.cluster_id(), self.settings.cluster_id.as_deref()) {
            self.directory.set_cluster_id(configured)?;
        }
        let founding_id = self.directory.founding_id().map(str::to_owned);
        // An initialized store without a founding ID was bootstrapped by a release that had none.
        let founding_id = founding_id.or_else(|| (!storage.is_uninitialized()).then(String::new));
        let settings = &self.settings;
        let directory = Arc::new(Mutex::new(self.directory));
        let joining = directory.clone();
        let adopt = Box::new(move |cluster_id: &str| joining.lock().set_cluster_id(cluster_id));
        let peers =
            new_peer_registry(settings, self.quorum_config, &directory.lock(), adopt).with_dialer(self.dial);
        let adopt_founding = Box::new(move |founding_id: &str| directory.lock().set_founding_id(founding_id));
        Ok(Arc::new(peers.with_founding_id(founding_id, adopt_founding)))
    }

    /// Returns a registry for probing only, which persists nothing.
    fn read_only_peers(&self) -> PeerRegistry {
        new_peer_registry(
            self.settings,
            self.quorum_config.clone(),
            &self.directory,
            Box::new(|_| Ok(())),
        )
        .with_dialer(self.dial.clone())
        .with_founding_id(
            self.directory.founding_id().map(str::to_owned),
            Box::new(|_| Ok(())),
        )
    }
}

fn quorum_config(settings: &ControllerSettings) -> QuorumConfig {
    let (host, port) = settings.advertised.clone();
    let voters = settings.voters.iter();
    let servers = settings.bootstrap_servers.iter();
    QuorumConfig {
        advertised_address: format_host_port(&host.unwrap_or_else(net::canonical_hostname), port),
        static_voters: voters
            .map(|voter| (voter.id, format_host_port(&voter.host, voter.port)))
            .collect(),
        bootstrap_servers: servers
            .map(|server| format_host_port(&server.host, server.port))
            .collect(),
        auto_join: settings.auto_join,
    }
}

fn new_peer_registry(
    settings: &ControllerSettings,
    quorum_config: QuorumConfig,
    directory: &MetadataDir,
    adopt: quorum::PersistId,
) -> PeerRegistry {
    PeerRegistry::new(
        settings.node_id,
        directory.id().to_string(),
        quorum_config,
        directory.cluster_id().map(str::to_owned),
        adopt,
    )
}

fn has_content(disk: &dyn Disk, path: &Path) -> io::Result<bool> {
    Ok(disk.exists(path)? && !disk.open(path, OpenMode::Read)?.is_empty()?)
}

/// Creates a new directory whose name is `prefix` and a number.
fn create_backup_dir(disk: &dyn Disk, dir: &Path, prefix: &str) -> io::Result<PathBuf> {
    let mut number = 1;
    loop {
        let backup_dir = dir.join(format!("{prefix}{number}"));
        if !disk.exists(&backup_dir)? {
            disk.create_dir_all(&backup_dir)?;
            return Ok(backup_dir);
        }
        number += 1;
    }
}

#[cfg(test)]
mod install_seed_tests;
#[cfg(test)]
mod tests;
