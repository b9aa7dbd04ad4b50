//! Decides whether a produced record may have a schema ID.

use std::sync::Arc;

use metadata::schema_registry::SubjectNameStrategy;
use schema_formats::framing::{RecordPart, SchemaId};

use crate::permissions::topic_of;
use crate::state::Registry;
use crate::subject::Subject;

/// Checks the IDs in the keys or in the values of one topic.
pub struct IdCheck<'a> {
    registry: &'a Registry,
    topic: &'a str,
    strategy: SubjectNameStrategy,
    /// The subject under the topic name strategy.
    subject: Subject,
    /// Most batches have only one ID.
    last_accepted: Option<SchemaId>,
}

impl<'a> IdCheck<'a> {
    /// Starts the check of a batch.
    pub fn new(
        registry: &'a Registry,
        topic: &'a str,
        part: RecordPart,
        strategy: SubjectNameStrategy,
    ) -> Self {
        let subject = Subject::parse(&format!("{topic}-{}", part.name()), &Arc::default());
        Self {
            registry,
            topic,
            strategy,
            subject,
            last_accepted: None,
        }
    }

    /// Returns true if a version of the topic's subject has the ID, and is not deleted.
    #[inline]
    pub fn accepts(&mut self, id: SchemaId) -> bool {
        let is_accepted = self.last_accepted == Some(id) || self.look_up(id);
        if is_accepted {
            self.last_accepted = Some(id);
        }
        is_accepted
    }

    fn look_up(&self, id: SchemaId) -> bool {
        if self.strategy == SubjectNameStrategy::TopicName {
            return self.has_live_version(&self.subject, id) || self.is_served_for_subject(id);
        }
        let mut uses = self.registry.with_id(id, &self.subject.context);
        uses.any(|(key, version)| !version.is_deleted && self.is_named_after_a_record(&key.subject.name))
    }

    /// Serializers get their IDs from the target of an alias, and from another context if the default one lacks the subject.
    fn is_served_for_subject(&self, id: SchemaId) -> bool {
        let target = self.registry.follow_alias(&self.subject);
        if self.registry.live_versions(&target).next().is_some() {
            return self.has_live_version(&target, id);
        }
        let namesakes = self.registry.namesakes(&target);
        let mut uses = namesakes.flat_map(|subject| self.registry.with_id_in(id, &subject));
        uses.any(|entry| !entry.1.is_deleted && self.registry.stands_in_for(&entry, &target))
    }

    fn has_live_version(&self, subject: &Subject, id: SchemaId) -> bool {
        let mut uses = self.registry.with_id_in(id, subject);
        uses.any(|(_, version)| !version.is_deleted)
    }

    /// Only the form of the name is checked, because a schema is not parsed for a produced record.
    fn is_named_after_a_record(&self, subject: &str) -> bool {
        let record_name = match self.strategy {
            SubjectNameStrategy::TopicRecordName => subject
                .strip_prefix(self.topic)
                .and_then(|rest| rest.strip_prefix('-')),
            _ => Some(subject),
        };
        topic_of(subject).is_none() && record_name.is_some_and(|name| !name.contains('-'))
    }

    /// Names the subjects that count, for an error message.
    pub fn subjects(&self) -> String {
        match self.strategy {
            SubjectNameStrategy::TopicName => {
                format!("the subject {}", self.registry.follow_alias(&self.subject))
            }
            SubjectNameStrategy::RecordName => "a subject that is named after a record".to_owned(),
            SubjectNameStrategy::TopicRecordName => format!("a subject {}-RECORD", self.topic),
        }
    }
}
