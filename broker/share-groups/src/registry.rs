//! The share sessions of this broker, and the share partitions that it has in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use broker_network::peers::PeerQueues;
use broker_network::peers::produce::ProduceBatch;
use broker_partitions::partition_handle::PartitionHandle;
use broker_remote_log::RemoteStorage;
use broker_remote_log::reads::TieredLog;
use broker_state::Node;
use broker_topics::auto_create::TopicCreator;
use config::keys;
use groups_core::GroupId;
use ids::{LeaderEpoch, Moment, PartitionId};
use metadata::image::Image;
use observe::log_limiter::KeyedLogLimiter;
use parking_lot::{Mutex, RwLock};
use share_groups_core::{
    DeliverySettings, SessionKey, SessionRefusal, ShareConfig, SharePartitionKey, ShareSessions,
};
use tokio::sync::watch;

use super::handle::{Session, SharePartitionHandle};
use super::state_api::StateQueues;

type GroupPartitions = BTreeMap<PartitionId, Arc<SharePartitionHandle>>;

/// The broker's state as the leader of share partitions.
#[doc(alias = "SharePartitionManager")]
pub struct ShareRegistry {
    pub(super) node: Arc<Node>,
    pub(super) creator: Arc<TopicCreator>,
    pub(super) remote: Option<Arc<RemoteStorage>>,
    defaults: DeliverySettings,
    /// Replaces the config of every group.
    fixed_config: Option<ShareConfig>,
    /// `fetch.max.bytes`
    pub fetch_bytes_max: u32,
    /// The longest wait for a share coordinator. It allows for one write in flight before the caller's own.
    pub state_timeout: Duration,
    pub sessions: Mutex<ShareSessions<Arc<Session>>>,
    pub(super) state_queues: StateQueues,
    pub(super) dead_letter_queues: PeerQueues<ProduceBatch>,
    partitions: RwLock<BTreeMap<GroupId, GroupPartitions>>,
    total_entries: Arc<AtomicUsize>,
    warnings: Mutex<KeyedLogLimiter<String>>,
}

impl ShareRegistry {
    /// Creates a registry without sessions.
    pub fn new(
        node: &Arc<Node>,
        remote: Option<Arc<RemoteStorage>>,
        creator: &Arc<TopicCreator>,
        fixed_config: Option<ShareConfig>,
    ) -> ShareRegistry {
        let config = &node.config;
        let sessions_max = config.size(keys::GROUP_SHARE_MAX_SHARE_SESSIONS);
        ShareRegistry {
            node: Arc::clone(node),
            creator: Arc::clone(creator),
            remote,
            fixed_config,
            defaults: DeliverySettings {
                lock_duration: config.millis(keys::GROUP_SHARE_RECORD_LOCK_DURATION_MS),
                delivery_count_limit: config
                    .get(keys::GROUP_SHARE_DELIVERY_COUNT_LIMIT)
                    .try_into()
                    .unwrap_or(i16::MAX),
                in_flight_max: config.get(keys::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS),
            },
            fetch_bytes_max: config.get(keys::FETCH_MAX_BYTES).try_into().unwrap_or(u32::MAX),
            state_timeout: 2 * config.millis(keys::SHARE_COORDINATOR_WRITE_TIMEOUT_MS),
            sessions: Mutex::new(ShareSessions::new(sessions_max)),
            state_queues: StateQueues::new(&node.connector),
            dead_letter_queues: PeerQueues::new(&node.connector),
            partitions: RwLock::default(),
            total_entries: Arc::default(),
            warnings: Mutex::default(),
        }
    }

    /// Returns a group's effective config.
    pub fn config(&self, image: &Image, group: &GroupId) -> ShareConfig {
        self.fixed_config
            .clone()
            .unwrap_or_else(|| ShareConfig::resolve(image, self.defaults, group))
    }

    pub(super) fn tiered_log<'a>(&'a self, handle: &'a Arc<PartitionHandle>) -> TieredLog<'a> {
        TieredLog {
            remote: self.remote.as_ref(),
            handle,
        }
    }

    /// Opens a session. The member keeps the records that it holds from the session that this one replaces.
    ///
    /// # Errors
    /// The broker has too many sessions.
    pub fn open_session(&self, key: SessionKey) -> Result<Arc<Session>, SessionRefusal> {
        let session = Arc::new(Session {
            key: key.clone(),
            has_ended: watch::Sender::new(false),
        });
        if let Some(replaced) = self.sessions.lock().open(key, Arc::clone(&session))? {
            replaced.has_ended.send_replace(true);
        }
        Ok(session)
    }

    /// Closes a session and releases its records, unless it has been replaced.
    pub fn close_session(&self, session: &Arc<Session>) {
        {
            let mut sessions = self.sessions.lock();
            if !sessions
                .get(&session.key)
                .is_some_and(|open| Arc::ptr_eq(open, session))
            {
                return;
            }
            sessions.close(&session.key);
        }
        session.has_ended.send_replace(true);
        for handle in self.group_partitions(&session.key.group) {
            handle.remove_member(&session.key.member);
        }
    }

    /// Returns a share partition if it is in memory for this leader epoch.
    pub fn get(
        &self,
        group: &GroupId,
        id: PartitionId,
        epoch: LeaderEpoch,
    ) -> Option<Arc<SharePartitionHandle>> {
        let partitions = self.partitions.read();
        partitions
            .get(group)?
            .get(&id)
            .filter(|handle| handle.leader_epoch == epoch)
            .cloned()
    }

    /// Returns the share partitions of a group.
    pub fn group_partitions(&self, group: &GroupId) -> Vec<Arc<SharePartitionHandle>> {
        self.partitions
            .read()
            .get(group)
            .into_iter()
            .flat_map(BTreeMap::values)
            .cloned()
            .collect()
    }

    /// Returns all share partitions.
    pub fn all_partitions(&self) -> Vec<Arc<SharePartitionHandle>> {
        self.partitions
            .read()
            .values()
            .flat_map(BTreeMap::values)
            .cloned()
            .collect()
    }

    /// Returns the share partition for a session. If it has to be created, `start` gets it too. Sessions limit the
    /// number of share partitions.
    pub(super) fn get_or_create(
        &self,
        session: &Arc<Session>,
        (replica, epoch): (Arc<PartitionHandle>, LeaderEpoch),
        start: impl FnOnce(Arc<SharePartitionHandle>),
    ) -> Arc<SharePartitionHandle> {
        let group = &session.key.group;
        let partition = replica.id;
        if let Some(handle) = self
            .get(group, partition, epoch)
            .filter(|handle| handle.add_session(session))
        {
            return handle;
        }
        let mut partitions = self.partitions.write();
        let of_group = partitions.entry(group.clone()).or_default();
        // Two share partitions in one leader epoch would give a record to two members.
        let raced = of_group
            .get(&partition)
            .filter(|handle| epoch <= handle.leader_epoch && handle.add_session(session));
        if let Some(handle) = raced {
            return Arc::clone(handle);
        }
        let key = SharePartitionKey {
            group: group.clone(),
            partition,
        };
        let handle = Arc::new(SharePartitionHandle::new(
            key,
            (replica, epoch),
            &self.total_entries,
            &self.node.metrics,
        ));
        handle.add_session(session);
        of_group.insert(partition, Arc::clone(&handle));
        start(Arc::clone(&handle));
        handle
    }

    /// Forgets a dropped share partition, unless it has been replaced.
    pub(super) fn remove(&self, handle: &Arc<SharePartitionHandle>) {
        let mut partitions = self.partitions.write();
        let Some(of_group) = partitions.get_mut(&handle.key.group) else {
            return;
        };
        if of_group
            .get(&handle.key.partition)
            .is_some_and(|known| Arc::ptr_eq(known, handle))
        {
            of_group.remove(&handle.key.partition);
        }
        if of_group.is_empty() {
            partitions.remove(&handle.key.group);
        }
    }

    /// Counts a problem. If it should be logged now, returns its count since it was last logged.
    pub fn should_warn(&self, problem: &str, now: Moment) -> Option<u64> {
        self.warnings.lock().record(problem.to_owned(), now)
    }
}
