//! DeleteGroups (G-54).

use std::collections::BTreeSet;

use super::any_group::Group;
use super::context::GroupContext;
use super::refusal::Refusal;
use super::reply::Reply;
use super::tombstones;
use super::types::{OffsetKey, ReplyId};

impl Group {
    /// Writes tombstones for the group's offsets, and then for the group.
    pub(super) fn delete(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId) {
        if !self.is_empty() {
            ctx.reply(to, Reply::Delete(Err(Refusal::NonEmptyGroup)));
            return;
        }
        let keys = self.offsets.keys();
        let offsets = keys.map(|(topic, partition)| (self.id.clone(), topic.clone(), *partition));
        let offsets: BTreeSet<OffsetKey> = offsets
            .chain(ctx.txn_offsets.keys_for_group(&self.id).cloned())
            .collect();
        let group = tombstones::for_group(self.id.clone());
        tombstones::append(
            ctx,
            offsets
                .into_iter()
                .map(tombstones::for_offset)
                .chain([group])
                .collect(),
        );
        ctx.reply_when_written(to, Reply::Delete(Ok(())));
    }
}
