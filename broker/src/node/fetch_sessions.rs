//! The fetch sessions of this broker, behind one lock: it is held for the time of a lookup, never while reading.
//!
//! Must not: decide; [`broker_core::session`] does.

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
    /// No sessions yet, and never more than so many.
    pub fn new(slots: usize) -> FetchSessions {
        FetchSessions {
            cache: Mutex::new(FetchSessionCache::new(slots)),
        }
    }

    /// How many sessions there are, and how many partitions they hold.
    pub fn size(&self) -> (usize, usize) {
        let cache = self.cache.lock();
        (cache.len(), cache.partition_count())
    }

    /// What a request reads.
    ///
    /// # Errors
    /// When its session cannot be continued.
    pub fn context(
        &self,
        request: SessionFetchRequest,
        new_session_id: i32,
        now: Moment,
    ) -> Result<FetchContext, SessionRefusal> {
        self.cache.lock().new_context(request, new_session_id, now)
    }

    /// What the topic of a partition was called in a session.
    pub fn name(&self, session: SessionId, key: &PartitionKey) -> Option<Arc<str>> {
        self.cache.lock().topic_name(session, key)
    }

    /// Takes note of an answer's partitions; for each, whether the answer lists it.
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
