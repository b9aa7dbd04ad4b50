//! The transaction coordinator: the transactional ids of one partition of `__transaction_state` (T-13 to T-34).
//!
//! ```text
//!  Empty ─ add ─► Ongoing ─ end ─► Prepare ─ a marker is in every partition ─► Complete ─ add ─► Ongoing …
//!                    └─ time is over, or another producer has come ─► Prepare(Abort), one epoch on
//! ```
//! A transaction is decided when its Prepare record is committed. No marker leaves before that, and whoever loads such a record
//! sends them all again.
//!
//! Each record holds all that is known of its id. So a request is decided on the newest record even if that is still on its way,
//! and answered when it is committed: the end of one transaction and the beginning of the next share one round of replication.
//! What comes while markers are written waits for them, where Kafka would have its client pause and ask again.
//!
//! Must not: know Kafka's requests, codes or versions, draw chance, or look at a clock.

mod marker_routing;
mod pending_markers;
mod record;
mod request;
mod shard;
#[cfg(test)]
mod tests;
mod transitions;
mod types;
mod writes;

pub use marker_routing::{MarkerRoutes, route_markers};
pub use record::{NEVER_TIMES_OUT, Record, TransactionMetadata, TxnState};
pub use request::{
    AddMode, AddPartitions, Effect, EndTxn, Event, InitProducerId, MarkerRequest, MarkerResult, Refusal,
    Reply, Request, Settings, TransactionListing, TxnNotice, TxnResponse, TxnTimeout,
};
pub use shard::Shard;
pub use types::{
    ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnMarker, TxnResult,
    VerificationToken,
};
