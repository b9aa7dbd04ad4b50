//! Handles events from the log: applied entries, committed or rejected proposals, and the replies that they release.

use std::sync::Arc;

use bytes::Bytes;
use ids::{MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::delta::{ChangedKeys, Delta};
use metadata::image::Image;
use metadata::replay::ReplayOutcome;

use super::event::{Effect, Entry, LogPosition, Publication, PublishedBatch, Quarantine};
use super::role::Stage;
use super::{DeferredReply, Driver, Proposal};
use crate::mutants::{self, Mutant};
use crate::mutation_quota::partitions_changed;
use crate::refusal::Refusal;

impl Driver {
    pub(super) fn on_applied(
        &mut self,
        position: LogPosition,
        term: Term,
        entry: Entry,
        effects: &mut Vec<Effect>,
    ) {
        if self.quarantine.is_some() {
            return;
        }
        let batch = match entry {
            Entry::Blank => None,
            Entry::Batch(bytes) => match self.commit(position, term, &bytes) {
                Ok(batch) => Some(batch),
                Err(quarantine) => {
                    self.enter_quarantine(quarantine, effects);
                    return;
                }
            },
        };
        self.position = position;
        self.applied_term = Some(term);
        self.role.on_entry_applied(term);
        let outcome = batch.as_ref().map(|batch| (batch.bytes.clone(), batch.outcome));
        effects.push(Effect::Publish(Publication {
            position,
            image: Arc::clone(&self.committed),
            batch,
        }));
        if let Some((bytes, replay_outcome)) = outcome {
            self.resolve_proposal(term, &bytes, replay_outcome, effects);
        }
        self.complete_deferred(effects);
    }

    fn commit(
        &mut self,
        position: LogPosition,
        term: Term,
        bytes: &Bytes,
    ) -> Result<PublishedBatch, Quarantine> {
        let batch = MetadataBatch::decode(bytes).map_err(|error| Quarantine::Decode { position, error })?;
        let before = Arc::clone(&self.committed);
        let mut touched = ChangedKeys::default();
        let mut after = before.as_ref().clone();
        let replay_outcome = after.apply_tracked(&batch, term, &mut touched)?;
        let delta = Delta::from_changed_keys(&touched, &before, &after);
        if replay_outcome == ReplayOutcome::Applied {
            let changed = partitions_changed(&before, &batch.records);
            self.retry_cache
                .record(&batch.provenance.request_id, &before, &delta, changed);
            self.committed = Arc::new(after);
        }
        Ok(PublishedBatch {
            bytes: bytes.clone(),
            batch: Arc::new(batch),
            outcome: replay_outcome,
            delta: Arc::new(delta),
        })
    }

    /// Matches an applied entry to its proposal. `decided` has diverged from the log if the proposal is not the oldest
    /// pending one, if it was skipped, or if this node did not propose a batch of its own term.
    fn resolve_proposal(
        &mut self,
        term: Term,
        bytes: &Bytes,
        replay_outcome: ReplayOutcome,
        effects: &mut Vec<Effect>,
    ) {
        if !self.role.is_leader_in(term) {
            // With no proposal in flight, `decided` can follow `committed`.
            if self.pending.is_empty() {
                self.decided = self.committed.as_ref().clone();
            }
            return;
        }
        let by_index = mutants::is_selected(Mutant::ParkedReplyReleasedByIndex);
        let is_match = |proposal: &Proposal| by_index || proposal.bytes == *bytes;
        let index = self.pending.iter().position(is_match);
        if index != Some(0) || replay_outcome != ReplayOutcome::Applied {
            self.role.start_draining();
            self.fail_deferred_past(MetadataOffset(0), effects);
        }
        let Some(proposal) = index.and_then(|index| self.pending.remove(index)) else {
            return;
        };
        self.share_committed_image();
        if replay_outcome == ReplayOutcome::Applied {
            effects.extend(
                proposal
                    .unclean_elections
                    .into_iter()
                    .map(Effect::UncleanElectionCommitted),
            );
        }
        if let Some((id, reply)) = proposal.reply {
            let result = match replay_outcome {
                ReplayOutcome::Applied => Ok(reply),
                ReplayOutcome::Skipped(_) if by_index => Ok(reply),
                ReplayOutcome::Skipped(_) => Err(Refusal::NotActive),
            };
            effects.push(Effect::Reply {
                id,
                result,
                visible_at: proposal.end,
            });
        }
    }

    /// Handles a proposal that the quorum rejected. Later proposals depend on it and will be skipped.
    pub(super) fn on_proposal_rejected(
        &mut self,
        term: Term,
        base_offset: MetadataOffset,
        effects: &mut Vec<Effect>,
    ) {
        if !self.role.is_leader_in(term) {
            // With no proposal in flight, `decided` can follow `committed`.
            if self.pending.is_empty() {
                self.decided = self.committed.as_ref().clone();
            }
            return;
        }
        let index = self
            .pending
            .iter()
            .position(|proposal| proposal.base_offset == base_offset);
        let Some(proposal) = index.and_then(|index| self.pending.remove(index)) else {
            return;
        };
        self.role.start_draining();
        if mutants::is_selected(Mutant::RefusedBatchProposedAgain) {
            effects.push(Effect::Propose {
                term,
                base_offset,
                batch: proposal.bytes.clone(),
            });
            self.pending.push_back(proposal);
            return;
        }
        if let Some((id, _)) = proposal.reply {
            effects.push(self.reply(id, Err(Refusal::NotActive)));
        }
        self.fail_deferred_past(base_offset, effects);
    }

    /// Fails the deferred replies that depend on a batch that was never committed.
    fn fail_deferred_past(&mut self, base_offset: MetadataOffset, effects: &mut Vec<Effect>) {
        let first_invalid = self
            .deferred_replies
            .iter()
            .position(|deferred| deferred.until > base_offset);
        for deferred in self
            .deferred_replies
            .split_off(first_invalid.unwrap_or(self.deferred_replies.len()))
        {
            effects.push(self.reply(deferred.id, Err(Refusal::NotActive)));
        }
    }

    /// Makes `decided` share `committed` once no proposal is in flight and both are equal, so that changes are held in
    /// memory only once.
    fn share_committed_image(&mut self) {
        if self.pending.is_empty() && self.role.stage() == Some(Stage::Active) {
            assert!(
                self.decided.next_offset <= self.committed.next_offset,
                "all decided records must be committed when no proposal is in flight"
            );
            self.decided = self.committed.as_ref().clone();
        }
    }

    fn complete_deferred(&mut self, effects: &mut Vec<Effect>) {
        let committed_end = self.committed.next_offset;
        while self
            .deferred_replies
            .front()
            .is_some_and(|deferred| deferred.until <= committed_end)
        {
            let Some(DeferredReply { id, result, .. }) = self.deferred_replies.pop_front() else {
                break;
            };
            effects.push(self.reply(id, result));
        }
    }

    pub(super) fn on_snapshot_installed(
        &mut self,
        position: LogPosition,
        image: Image,
        effects: &mut Vec<Effect>,
    ) {
        // A leader never receives a snapshot, because it has every committed entry.
        self.on_leadership_lost(effects);
        self.quarantine = None;
        self.retry_cache.clear();
        self.position = position;
        self.decided = image.clone();
        self.committed = Arc::new(image);
        effects.push(Effect::Publish(Publication {
            position,
            image: Arc::clone(&self.committed),
            batch: None,
        }));
    }

    fn enter_quarantine(&mut self, quarantine: Quarantine, effects: &mut Vec<Effect>) {
        self.on_leadership_lost(effects);
        self.quarantine = Some(quarantine.to_string());
        effects.push(Effect::Quarantined(quarantine));
    }
}
