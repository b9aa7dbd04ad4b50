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
    /// The topic in progress existed after the last rollback.
    is_deletable: bool,
    listed_to: Option<String>,
    to_delete: Vec<String>,
}

impl TopicSweep {
    pub(super) fn new(image: Arc<Image>, starts_at: Moment, request_keys: usize) -> Self {
        let is_deletable = image.rollback.last.is_none();
        Self {
            image,
            starts_at,
            request_keys,
            topics: None,
            is_deletable,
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
            return Some(StoreRequest::Delete {
                keys: self.to_delete.clone(),
            });
        }
        Some(match &self.topics {
            None => StoreRequest::ListFolders {
                prefix: TOPICS.to_owned(),
            },
            Some(topics) => StoreRequest::List {
                prefix: topic_prefix(*topics.last()?),
                after: self.listed_to.clone(),
                limit: self.request_keys,
            },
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
        self.listed_to = if self.request_keys <= keys.len() {
            keys.last().cloned()
        } else {
            None
        };
        let written_at = |key: &String| ObjectName::parse(key).map(|name| name.id.written_at);
        keys.retain(|key| written_at(key).is_some_and(|at| at <= self.image.next_offset));
        let topic = self.topics.as_ref().and_then(|topics| topics.last());
        if self.is_deletable || topic.is_some_and(|id| self.image.rollback.deleted_topics.contains(id)) {
            self.to_delete = keys;
        } else if keys
            .iter()
            .any(|key| offset_after_rollback(&self.image) <= written_at(key))
        {
            self.is_deletable = true;
            self.listed_to = None;
            return;
        }
        if self.listed_to.is_none() {
            self.finish_topic();
        }
    }

    fn finish_topic(&mut self) {
        self.topics.get_or_insert_default().pop();
        self.listed_to = None;
        self.is_deletable = self.image.rollback.last.is_none();
    }
}

pub(super) fn offset_after_rollback(image: &Image) -> Option<MetadataOffset> {
    image.rollback.last.map(|rollback| rollback.raised_to.next_offset)
}

/// Returns the offset below which packs, WALs and metadata copies are kept, because retention is paused. They may have
/// topics that the rollback has lost.
pub(super) fn kept_below(image: &Image) -> Option<MetadataOffset> {
    let paused = image.rollback.last.filter(|last| last.is_retention_paused);
    paused.map(|last| last.raised_to.next_offset)
}
