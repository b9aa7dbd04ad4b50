//! This broker's fetch sessions, behind one lock that is held only for lookups, never during reads.
//!
//! This module must not make decisions. `broker_core::fetch_session` makes the decisions.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::fetch::FetchClient;
use broker_core::fetch_session::{
    ChangedPartitions, FetchContext, FetchSessionCache, PartitionKey, PartitionReadResult, ResponseInclusion,
    SessionFetchRequest, SessionId, SessionRefusal, TopicKey,
};
use broker_partitions::delayed_fetch::FetchWatcher;
use ids::{MetadataOffset, Moment};
use metadata::image::Image;
use parking_lot::Mutex;
use tls::Peer;

/// Everything besides a partition's log and parameters that its response depends on. When this changes, a session reads all
/// of its partitions again.
#[derive(Clone, Debug)]
pub struct ReadScope {
    pub reader: FetchClient,
    pub rack: String,
    pub is_valid: bool,
    pub peer: Arc<Peer>,
    /// The metadata offset of the last ACL change.
    pub acls_offset: MetadataOffset,
}

impl PartialEq for ReadScope {
    fn eq(&self, other: &Self) -> bool {
        (self.reader, self.is_valid, self.acls_offset) == (other.reader, other.is_valid, other.acls_offset)
            && self.rack == other.rack
            && self.peer.principal == other.peer.principal
    }
}

/// All fetch sessions.
#[derive(Debug)]
#[doc(alias = "FetchManager")]
pub struct FetchSessions(Mutex<Sessions>);

#[derive(Debug)]
struct Sessions {
    cache: FetchSessionCache,
    watchers: BTreeMap<SessionId, (ReadScope, Arc<FetchWatcher>)>,
}

impl FetchSessions {
    /// Creates an empty cache of at most `slots` sessions.
    pub fn new(slots: usize) -> FetchSessions {
        FetchSessions(Mutex::new(Sessions {
            cache: FetchSessionCache::new(slots),
            watchers: BTreeMap::new(),
        }))
    }

    /// Returns the number of sessions and of their partitions.
    pub fn size(&self) -> (usize, usize) {
        let cache = &self.0.lock().cache;
        (cache.len(), cache.partition_count())
    }

    /// Resolves the partitions that a request reads, and returns the watcher with which it must read them.
    ///
    /// # Errors
    /// The request's session cannot continue.
    pub fn context(
        &self,
        request: SessionFetchRequest,
        scope: ReadScope,
        new_session_id: i32,
        now: Moment,
    ) -> Result<(FetchContext, Arc<FetchWatcher>), SessionRefusal> {
        let Sessions { cache, watchers } = &mut *self.0.lock();
        let context = cache.new_context(request, new_session_id, now);
        if cache.len() != watchers.len() || matches!(context, Ok(FetchContext::Full { .. })) {
            watchers.retain(|id, _| cache.contains(*id));
        }
        let mut context = context?;
        let current = match context {
            FetchContext::Incremental { session, .. } => {
                watchers.get(&session).filter(|watcher| watcher.0 == scope)
            }
            _ => None,
        };
        if let Some((_, watcher)) = current {
            cache.activate(&mut context, ChangedPartitions::Listed(watcher.take_changed()));
            return Ok((context, Arc::clone(watcher)));
        }
        let follower = match scope.reader {
            FetchClient::Follower { id, .. } => Some(id),
            FetchClient::Consumer { .. } => None,
        };
        let watcher = Arc::new(FetchWatcher::new(follower, now));
        if let Some(session) = context.session() {
            cache.activate(&mut context, ChangedPartitions::All);
            watchers.insert(session, (scope, Arc::clone(&watcher)));
        }
        Ok((context, watcher))
    }

    /// Adds the partitions that changed while a request waited to those that it reads.
    pub fn add_changed(&self, context: &mut FetchContext, watcher: &FetchWatcher) {
        if context.session().is_some() {
            let changed = ChangedPartitions::Listed(watcher.take_changed());
            self.0.lock().cache.activate(context, changed);
        }
    }

    /// Returns the topic name that a session recorded for a partition.
    pub fn name(&self, session: SessionId, key: &PartitionKey) -> Option<Arc<str>> {
        self.0.lock().cache.topic_name(session, key)
    }

    /// Records each partition's result in the session, and returns whether the response must include it.
    pub fn record_response(
        &self,
        context: &FetchContext,
        responses: &[(PartitionKey, PartitionReadResult)],
        image: &Image,
    ) -> Vec<ResponseInclusion> {
        if context.session().is_none() {
            return vec![ResponseInclusion::Included; responses.len()];
        }
        let mut names = BTreeMap::new();
        let mut name_of = |topic: &TopicKey| match topic {
            TopicKey::Name(name) => Some(Arc::clone(name)),
            TopicKey::Id(id) => {
                let name = image.topics.get(id)?.name.as_str();
                Some(Arc::clone(names.entry(*id).or_insert_with(|| Arc::from(name))))
            }
        };
        let cache = &mut self.0.lock().cache;
        responses
            .iter()
            .map(|(key, response)| cache.record_response(context, key, *response, || name_of(&key.topic)))
            .collect()
    }
}
