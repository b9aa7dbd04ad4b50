//! Replay of the records about mirrors.

use std::sync::Arc;

use ids::PartitionId;

use super::ReplayErrorKind;
use crate::image::Image;
use crate::mirror::{MirrorChange, MirrorTopic};

impl Image {
    pub(super) fn replay_mirror_changed(
        &mut self,
        name: &str,
        change: &MirrorChange,
    ) -> Result<(), ReplayErrorKind> {
        if !matches!(change, MirrorChange::Set(_)) && !self.mirrors.by_name.contains_key(name) {
            return Err(ReplayErrorKind::UnknownMirror(name.to_owned()));
        }
        match change {
            MirrorChange::Set(mirror) => {
                self.mirrors.by_name.insert(name.to_owned(), mirror.clone());
            }
            MirrorChange::StateSet(state) => self.mirrors.by_name[name].state = *state,
            MirrorChange::Deleted => self.remove_mirror(name),
            MirrorChange::TopicAdded {
                topic,
                source_id,
                created_ms,
            } => {
                if !self.topics.contains_key(topic) {
                    return Err(ReplayErrorKind::UnknownTopic(*topic));
                }
                let origin = MirrorTopic {
                    mirror: name.to_owned(),
                    source_id: *source_id,
                    created_ms: *created_ms,
                };
                self.mirrors.topics.insert(*topic, origin);
            }
            MirrorChange::PartitionStopped(id, cause) => {
                self.check_mirrored(*id)?;
                self.mirrors.stopped.insert(*id, *cause);
            }
            MirrorChange::PartitionStale(id, from) => {
                self.check_mirrored(*id)?;
                self.mirrors.stale.insert(*id, *from);
            }
            MirrorChange::PartitionRecopied(id, recopy) => {
                self.check_mirrored(*id)?;
                self.mirrors.stopped.remove(id);
                self.mirrors.stale.remove(id);
                self.mirrors.recopies.insert(*id, *recopy);
            }
            MirrorChange::PromotionRecorded(promotion) => {
                self.mirrors
                    .promotions
                    .insert(name.to_owned(), Arc::clone(promotion));
            }
            MirrorChange::AclAdded(acl) => {
                self.mirrors.acls.insert(acl.clone(), name.to_owned());
            }
            MirrorChange::AclRemoved(acl) => {
                self.mirrors.acls.remove(acl);
            }
        }
        Ok(())
    }

    fn check_mirrored(&self, id: PartitionId) -> Result<(), ReplayErrorKind> {
        if self.partition(id).is_none() || !self.mirrors.topics.contains_key(&id.topic) {
            return Err(ReplayErrorKind::UnknownPartition(id));
        }
        Ok(())
    }

    fn remove_mirror(&mut self, name: &str) {
        let before = self.mirrors.clone();
        for topic in before.topics_of(name) {
            self.mirrors.remove_topic(topic);
        }
        for acl in before.acls_of(name) {
            self.mirrors.acls.remove(acl);
        }
        self.mirrors.promotions.remove(name);
        self.mirrors.by_name.remove(name);
    }
}
