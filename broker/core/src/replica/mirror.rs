//! The rules of a replica whose topic belongs to a mirror.

use ids::{LeaderEpoch, ProducerId};

use super::{Replica, Role};
use crate::mutants::{self, Mutant};
use crate::produce::{Acks, ProduceRefusal};

impl Replica {
    /// Checks that producers and coordinators may write.
    ///
    /// # Errors
    /// This replica leads a partition of a mirror topic. Other replicas leave the error to [`Self::validate_append`].
    pub fn check_writable(&self) -> Result<(), ProduceRefusal> {
        let is_read_only = self.assignment().is_mirror && !mutants::is_selected(Mutant::MirrorTopicWritable);
        if matches!(self.role, Role::Leader(_)) && is_read_only {
            Err(ProduceRefusal::MirrorTopic)
        } else {
            Ok(())
        }
    }

    /// Checks that an idempotent producer without transactions has its ID from this cluster. A producer of a promoted
    /// mirror's source could share its ID with a local one, and its retries would be written twice. `has_state` tells
    /// whether the log knows an ID.
    ///
    /// # Errors
    /// The ID may be from another cluster.
    pub fn check_producer_origin(
        &self,
        id: ProducerId,
        has_state: impl FnOnce(ProducerId) -> bool,
    ) -> Result<(), ProduceRefusal> {
        let is_checked = matches!(self.role, Role::Leader(_)) && self.assignment().is_promoted;
        if is_checked && (id < ProducerId::FIRST_UNIQUE || has_state(id.mirrored())) {
            return Err(ProduceRefusal::ProducerOfSource);
        }
        Ok(())
    }

    /// Checks that batches which a mirror has fetched in this leader epoch may be appended.
    ///
    /// # Errors
    /// As for a write with `acks=all`. After a promotion, the mirror is treated like a deposed leader.
    pub fn validate_mirror_append(&self, epoch: LeaderEpoch) -> Result<(), ProduceRefusal> {
        self.validate_append_in_epoch(epoch, Acks::All, || false)?;
        let assignment = self.assignment();
        if assignment.is_mirror {
            Ok(())
        } else {
            Err(ProduceRefusal::NotLeader {
                leader: assignment.state.leader,
                epoch,
            })
        }
    }

    /// Returns true if this replica must abort the transactions that a mirror has left open. Every leader after a promotion
    /// does that, so that a failover cannot interrupt it.
    #[must_use]
    pub fn aborts_mirrored_transactions(&self) -> bool {
        matches!(self.role, Role::Leader(_))
            && !self.assignment().is_mirror
            && !mutants::is_selected(Mutant::MirroredTransactionsStayOpen)
    }
}
