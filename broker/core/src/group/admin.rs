//! Groups as administrators see them (G-54, G-57, G-58).

use std::collections::BTreeSet;

use super::classic::{Group, Member, State};
use super::names::{Key, ReplyId};
use super::refusal::Refusal;
use super::reply::{Described, DescribedMember, Listed, Reply};
use super::tombstones;
use super::work::Work;

impl Group {
    /// What it is. Members' own words and the protocol are shown while it is stable.
    pub(super) fn described(&self) -> Described {
        let stable = self.protocol.as_ref().filter(|_| self.state == State::Stable);
        let member = |member: &Member| DescribedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            client: member.client.clone(),
            metadata: stable
                .map(|protocol| member.metadata(protocol))
                .unwrap_or_default(),
            assignment: member.assignment.clone(),
        };
        Described {
            state: self.state,
            protocol_type: self.protocol_type.clone(),
            protocol: stable.cloned().unwrap_or_default(),
            members: self.members.values().map(member).collect(),
        }
    }

    /// Its line in a list.
    pub(super) fn listed(&self) -> Listed {
        Listed {
            group: self.id.clone(),
            protocol_type: self.protocol_type.clone(),
            state: self.state,
        }
    }

    /// Writes that the group is no more, offsets first.
    pub(super) fn delete(&mut self, work: &mut Work<'_>, to: ReplyId) {
        if self.state != State::Empty {
            work.reply(to, Reply::Delete(Err(Refusal::NonEmptyGroup)));
            return;
        }
        let keys = self.offsets.keys();
        let offsets = keys.map(|(topic, partition)| (self.id.clone(), topic.clone(), *partition));
        let offsets: BTreeSet<Key> = offsets.chain(work.staged.of(&self.id).cloned()).collect();
        let group = tombstones::of_group(self.id.clone());
        tombstones::append(
            work,
            offsets
                .into_iter()
                .map(tombstones::of_offset)
                .chain([group])
                .collect(),
        );
        work.reply_when_written(to, Reply::Delete(Ok(())));
    }
}
