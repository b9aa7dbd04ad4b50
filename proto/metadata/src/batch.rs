//! Metadata batches, the unit of replication: records that are applied atomically, and their provenance.

use crate::record::Record;
use ids::{MetadataOffset, Term};

/// The payload of one Raft entry. It is applied iff `decided_in_term` is the entry's term **and** `base_offset` is the
/// image's `next_offset`; otherwise every node skips it. So a batch never takes effect without the batch that it builds
/// on, or after its leader was deposed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataBatch {
    /// The term of the leader that decided it.
    pub decided_in_term: Term,
    /// Offset of the first record.
    pub base_offset: MetadataOffset,
    /// The origin of the change, for audit and blame.
    pub provenance: Provenance,
    /// Never empty.
    pub records: Vec<Record>,
}

/// The origin of a metadata change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provenance {
    /// The principal (`User:ANONYMOUS`), or the part of the controller that acted by itself.
    pub actor: String,
    /// The caller's client ID.
    pub client_id: String,
    /// The caller's address, or empty.
    pub client_host: String,
    /// A human-readable reason for the decision. Empty if the records are self-explanatory.
    pub reason: String,
    /// The ID of a forwarded request, so that a retry gets the original result. May be empty.
    pub request_id: String,
    /// Milliseconds since 1970 on the deciding controller. Never read by a decision.
    pub wall_time_ms: i64,
    /// The amount by which that controller's wall clock jumped since its previous change, or 0.
    pub clock_jump_ms: i64,
}

impl MetadataBatch {
    /// Returns the offset after the last record.
    #[must_use]
    pub fn end_offset(&self) -> MetadataOffset {
        self.records
            .iter()
            .fold(self.base_offset, |offset, record| match record {
                Record::EpochsRaised { to, .. } => offset.max(to.next_offset).next(),
                _ => offset.next(),
            })
    }
}
