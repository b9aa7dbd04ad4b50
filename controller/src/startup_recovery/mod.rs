//! What a controller finds in its metadata directory, and what becomes of it: it goes on with what is whole, begins on what
//! is new, and sets aside what is damaged, but only while the others lead a live quorum without this node. It then learns
//! everything anew, as another incarnation.
//!
//! Every file may be emptied or missing alone. A directory that took part in a quorum is known by any of its traces:
//! `meta.properties` names a cluster only once the floor file is there, and the floor holds the last vote. Must not delete
//! anything.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, Entropy, OpenMode};
use ids::DirectoryId;
use metadata::config::{ControllerSettings, format_host_port};
use parking_lot::Mutex;

use crate::metadata_dir::MetadataDir;
use crate::quorum::{self, Dialer, PeerRegistry, QuorumConfig, RaftStorage, StorageLayout, StoreOpenError};

/// The metadata log's folder, under Kafka's name for its only partition.
pub const LOG_DIR: &str = "__cluster_metadata-0";
/// What the metadata log must at least hold.
const FLOOR_FILE: &str = "metadata.floor";
/// How long the others may take to lead, when all were started together.
const PEER_QUORUM_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause between two questions whether they do.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Why a directory cannot be started on. The display continues a sentence about the metadata log.
#[derive(Debug)]
pub enum RecoveryError {
    /// It is damaged, and nobody leads that it could learn from.
    Corrupt(String),
    /// The log is whole, and nothing says any more to which cluster it belongs.
    MissingClusterId(String),
    /// As the quorum says.
    Store(StoreOpenError),
}

impl fmt::Display for RecoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Corrupt(reason) => write!(
                f,
                "is damaged: {reason}; it was not replaced automatically, because the other controllers \
                 have no quorum with a leader. Nothing was changed. Start the other controllers first; \
                 if they are permanently lost, move this directory away manually and accept the loss of \
                 metadata"
            ),
            Self::MissingClusterId(reason) => write!(
                f,
                "is intact, but its cluster ID is unknown: {reason}. Set cluster.id to the value in the \
                 brokers' meta.properties, and restart the controller"
            ),
            Self::Store(reason) => reason.fmt(f),
        }
    }
}

impl From<StoreOpenError> for RecoveryError {
    fn from(reason: StoreOpenError) -> Self {
        match reason {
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

/// What the directory holds.
pub enum DirectoryContents {
    /// What can be started on.
    Intact(RaftStorage),
    /// Less than it promised, and how that is known.
    Corrupt(String),
}

/// A directory that a controller begins with.
pub struct StartupRecovery<'a> {
    settings: &'a ControllerSettings,
    disk: Arc<dyn Disk>,
    directory: MetadataDir,
    layout: StorageLayout,
    dial: Dialer,
    quorum_config: QuorumConfig,
}

impl<'a> StartupRecovery<'a> {
    /// Begins with a directory; `dial` reaches the others.
    pub fn new(
        settings: &'a ControllerSettings,
        disk: Arc<dyn Disk>,
        directory: MetadataDir,
        dial: Dialer,
    ) -> StartupRecovery<'a> {
        let dir = directory.path();
        let layout = StorageLayout {
            // Beside the folder that it watches over: who removes that one alone is found out.
            floor: dir.join(FLOOR_FILE),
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

    /// Looks at everything, and asks the others whether they know better.
    ///
    /// # Errors
    /// [`RecoveryError`], when it cannot be told or waiting does not help.
    pub async fn inspect(&mut self) -> Result<DirectoryContents, RecoveryError> {
        let has_floor = has_content(self.disk.as_ref(), &self.layout.floor)?;
        let has_log = has_floor || self.disk.exists(&self.directory.path().join(LOG_DIR))?;
        let missing_id = self.directory.missing_id_reason().filter(|_| has_log);
        let missing_id =
            missing_id.map(|reason| format!("meta.properties does not identify this directory: {reason}"));
        let has_cluster = self.directory.cluster_id().is_some();
        match missing_id.clone() {
            // Its own log may name the directory of an only controller.
            Some(reason) if !self.quorum_config.is_standalone() || !has_floor => {
                return Ok(DirectoryContents::Corrupt(reason));
            }
            None if has_cluster && !has_floor && self.directory.missing_id_reason().is_none() => {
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
                None => DirectoryContents::Intact(storage),
                Some(reason) => DirectoryContents::Corrupt(reason),
            },
        )
    }

    /// Takes the id that the log gives to the directory of an only controller: `meta.properties` may have lost it, and
    /// nobody else can have promised anything since.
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

    /// Waits until the others lead a live quorum without this node.
    ///
    /// # Errors
    /// [`RecoveryError::Corrupt`], when they do not in time, or there are none.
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

    /// Sets everything aside, where it is kept, and begins anew as another incarnation.
    ///
    /// # Errors
    /// [`RecoveryError`].
    pub fn reinitialize(&mut self, entropy: &dyn Entropy) -> Result<RaftStorage, RecoveryError> {
        let (disk, dir) = (self.disk.as_ref(), self.directory.path().to_owned());
        let backup_dir = create_backup_dir(disk, &dir)?;
        // The new id comes first: an empty store under the old one could vote again where it had voted before.
        self.directory.assign_new_id(&backup_dir, entropy)?;
        for name in [LOG_DIR, FLOOR_FILE] {
            if disk.exists(&dir.join(name))? {
                disk.rename(&dir.join(name), &backup_dir.join(name))?;
            }
        }
        disk.sync_dir(&backup_dir)?;
        disk.sync_dir(&dir)?;
        tracing::warn!(kept_as = %backup_dir.display(), "moved the damaged metadata log to a backup directory");
        Ok(RaftStorage::open(&self.disk, &self.layout)?)
    }

    /// Who this node is, from now on.
    ///
    /// # Errors
    /// The disk's.
    pub fn into_peers(mut self, storage: &RaftStorage) -> Result<Arc<PeerRegistry>, RecoveryError> {
        if let (None, Some(configured)) = (self.directory.cluster_id(), self.settings.cluster_id.as_deref()) {
            self.directory.set_cluster_id(configured)?;
        }
        let founding_id = self.directory.founding_id().map(str::to_owned);
        // Who took part in a cluster and knows nothing of its founding was founded by a release that drew nothing.
        let founding_id = founding_id.or_else(|| (!storage.is_uninitialized()).then(String::new));
        let (settings, directory) = (&self.settings, Arc::new(Mutex::new(self.directory)));
        let joining = directory.clone();
        let adopt = Box::new(move |cluster_id: &str| joining.lock().set_cluster_id(cluster_id));
        let peers =
            new_peer_registry(settings, self.quorum_config, &directory.lock(), adopt).with_dialer(self.dial);
        let adopt_founding = Box::new(move |founding_id: &str| directory.lock().set_founding_id(founding_id));
        Ok(Arc::new(peers.with_founding_id(founding_id, adopt_founding)))
    }

    /// This node, as long as it only asks.
    fn read_only_peers(&self) -> PeerRegistry {
        new_peer_registry(
            self.settings,
            self.quorum_config.clone(),
            &self.directory,
            Box::new(|_| Ok(())),
        )
        .with_dialer(self.dial.clone())
    }
}

fn quorum_config(settings: &ControllerSettings) -> QuorumConfig {
    let (host, port) = settings.advertised.clone();
    let (voters, servers) = (settings.voters.iter(), settings.bootstrap_servers.iter());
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

/// A new folder for what is damaged.
fn create_backup_dir(disk: &dyn Disk, dir: &Path) -> io::Result<PathBuf> {
    let mut number = 1;
    loop {
        let backup_dir = dir.join(format!("damaged-{number}"));
        if !disk.exists(&backup_dir)? {
            disk.create_dir_all(&backup_dir)?;
            return Ok(backup_dir);
        }
        number += 1;
    }
}

#[cfg(test)]
mod tests;
