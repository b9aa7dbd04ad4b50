//! This broker's fetch sessions, behind one lock that is held only for lookups, never during reads.
//!
//! This module must not make decisions. `broker_core::fetch_session` makes the decisions.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::fetch_session::{
    FetchContext, FetchSessionCache, PartitionKey, PartitionReadResult, ResponseInclusion,
    SessionFetchRequest, SessionId, SessionRefusal, TopicKey,
};
use ids::Moment;
use metadata::image::Image;
use parking_lot::Mutex;

/// All fetch sessions.
#[derive(Debug)]
#[doc(alias = "FetchManager")]
pub struct FetchSessions {
    cache: Mutex<FetchSessionCache>,
}

impl FetchSessions {
    /// Creates an empty cache of at most `slots` sessions.
    pub fn new(slots: usize) -> FetchSessions {
        FetchSessions {
            cache: Mutex::new(FetchSessionCache::new(slots)),
        }
    }

    /// Returns the number of sessions and of their partitions.
    pub fn size(&self) -> (usize, usize) {
        let cache = self.cache.lock();
        (cache.len(), cache.partition_count())
    }

    /// Resolves the partitions that a request reads.
    ///
    /// # Errors
    /// The request's session cannot continue.
    pub fn context(
        &self,
        request: SessionFetchRequest,
        new_session_id: i32,
        now: Moment,
    ) -> Result<FetchContext, SessionRefusal> {
        self.cache.lock().new_context(request, new_session_id, now)
    }

    /// Returns the topic name that a session recorded for a partition.
    pub fn name(&self, session: SessionId, key: &PartitionKey) -> Option<Arc<str>> {
        self.cache.lock().topic_name(session, key)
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
        let mut cache = self.cache.lock();
        responses
            .iter()
            .map(|(key, response)| cache.record_response(context, key, *response, || name_of(&key.topic)))
            .collect()
    }
}
