//! Deletes the objects of deleted topics, one request's keys at a time.
//!
//! A topic is deleted if an image lacks it although an object of it was written before that image. After a metadata
//! rollback the topic may instead be one that was not adopted. Its objects are then kept, as its local logs are. A topic
//! that survived the rollback is listed as deleted in the metadata, or has an object that was written since.

use std::sync::Arc;

use ids::{MetadataOffset, Moment, TopicId};
use metadata::image::Image;

use crate::keys::{ObjectName, TOPICS, topic_prefix};
use crate::step::{Outcome, StoreRequest};

#[derive(Debug)]
pub(super) struct TopicSweep {
    /// An image of which the store has a copy.
    image: Arc<Image>,
    pub starts_at: Moment,
    request_keys: usize,
    /// The topics in the store that the image lacks, once they are listed. The last one is in progress.
    topics: Option<Vec<TopicId>>,
    /// The topic in progress has an object that was written since the last rollback.
    has_survived_rollback: bool,
    /// The last listed key of the topic in progress, if it has another page.
    listed_to: Option<String>,
    to_delete: Vec<String>,
}

impl TopicSweep {
    pub(super) fn new(image: Arc<Image>, starts_at: Moment, request_keys: usize) -> Self {
        Self {
            image,
            starts_at,
            request_keys,
            topics: None,
            has_survived_rollback: false,
            listed_to: None,
            to_delete: Vec::new(),
        }
    }

    /// Returns `None` when the sweep has finished, or when another rollback may have brought topics back.
    pub(super) fn next_request(&self, current: &Image) -> Option<StoreRequest> {
        if offset_after_rollback(current) != offset_after_rollback(&self.image) {
            return None;
        }
        if !self.to_delete.is_empty() {
            let keys = self.to_delete.clone();
            return Some(StoreRequest::Delete { keys });
        }
        let Some(topics) = &self.topics else {
            let prefix = TOPICS.to_owned();
            return Some(StoreRequest::ListFolders { prefix });
        };
        Some(StoreRequest::List {
            prefix: topic_prefix(*topics.last()?),
            after: self.listed_to.clone(),
            limit: self.request_keys,
        })
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::Done | Outcome::Undeleted(_) => self.to_delete.clear(),
            Outcome::Refused(_) if !self.to_delete.is_empty() => self.to_delete.clear(),
            Outcome::Refused(_) => self.finish_topic(),
            Outcome::Listed(folders) if self.topics.is_none() => {
                let topics = folders.iter().filter_map(|name| name.parse().ok().map(TopicId));
                self.topics = Some(topics.filter(|id| !self.image.topics.contains_key(id)).collect());
            }
            Outcome::Listed(keys) => self.on_listed(keys),
            _ => {}
        }
    }

    fn on_listed(&mut self, mut keys: Vec<String>) {
        let is_last_page = keys.len() < self.request_keys;
        self.listed_to = if is_last_page { None } else { keys.last().cloned() };
        keys.retain(|key| written_at(key).is_some_and(|offset| offset <= self.image.next_offset));
        let topic = self.topics.as_ref().and_then(|topics| topics.last());
        let is_listed_as_deleted = topic.is_some_and(|id| self.image.rollback.deleted_topics.contains(id));
        match offset_after_rollback(&self.image) {
            Some(rollback) if !is_listed_as_deleted && !self.has_survived_rollback => {
                let mut offsets = keys.iter().filter_map(|key| written_at(key));
                if offsets.any(|offset| offset >= rollback) {
                    // The listing starts again, because its earlier pages were kept.
                    self.has_survived_rollback = true;
                    self.listed_to = None;
                    return;
                }
            }
            _ => self.to_delete = keys,
        }
        if self.listed_to.is_none() {
            self.finish_topic();
        }
    }

    fn finish_topic(&mut self) {
        self.topics.get_or_insert_default().pop();
        self.listed_to = None;
        self.has_survived_rollback = false;
    }
}

fn written_at(key: &str) -> Option<MetadataOffset> {
    ObjectName::parse(key).map(|name| name.id.written_at)
}

pub(super) fn offset_after_rollback(image: &Image) -> Option<MetadataOffset> {
    image.rollback.last.map(|rollback| rollback.raised_to.next_offset)
}

/// Returns the offset below which packs, WALs and metadata copies are kept, because retention is paused. They may have
/// topics that the rollback has lost.
pub(super) fn kept_below(image: &Image) -> Option<MetadataOffset> {
    let last = image.rollback.last?;
    last.is_retention_paused.then_some(last.raised_to.next_offset)
}
