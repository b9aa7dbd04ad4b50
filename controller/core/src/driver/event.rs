//! The driver's input events and output effects. The shell provides I/O and clocks; the driver has the logic.

use std::sync::Arc;

use bytes::Bytes;
use ids::{MetadataOffset, Moment, Term};
use metadata::batch::{MetadataBatch, Provenance};
use metadata::codec::DecodeError;
use metadata::delta::Delta;
use metadata::image::Image;
use metadata::replay::{ReplayError, ReplayOutcome};
use metadata::rollback::BrokerLineage;

use crate::balancer::{FinishedRound, Round};
use crate::command::{Command, Reply, UncleanElection};
use crate::liveness::{ExpiredSession, StreamEnd, StreamId};
use crate::refusal::Refusal;
use crate::requester::Requester;

/// Identifies a command between the shell and the driver, so that its reply can be routed back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommandId(pub u64);

/// A position in the replicated log. It is only compared, never shown to users.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition(pub u64);

/// An input to the driver.
#[derive(Clone, Debug)]
#[allow(
    clippy::large_enum_variant,
    reason = "the large variant is the most frequent, and events are not stored"
)]
pub enum Event {
    /// This node became the leader of `term`. Its log then ended at `log_end`, including the term's blank entry if that
    /// was already appended.
    BecameLeader { term: Term, log_end: LogPosition },
    /// A majority acknowledged this node as the leader of `term`, at a time on this node's clock. A sole voter
    /// acknowledges itself.
    QuorumAcknowledged {
        term: Term,
        /// The latest time at which the acknowledged message can have been sent.
        at: Moment,
    },
    /// This node is no longer the leader. Also sent when a new term begins.
    LeadershipLost,
    /// A log entry was committed. Every node gets every entry, in order.
    Applied {
        position: LogPosition,
        term: Term,
        entry: Entry,
    },
    /// A snapshot replaced the log up to `position`.
    SnapshotInstalled {
        /// The last position that the snapshot covers.
        position: LogPosition,
        image: Box<Image>,
    },
    /// The quorum rejected a proposal, and will never commit it.
    ProposalRejected {
        /// The term that the proposal was bound to.
        term: Term,
        base_offset: MetadataOffset,
    },
    /// A command arrived.
    Command {
        id: CommandId,
        /// The time at which the command reached this process, taken before any queue (R1.20).
        arrived: Moment,
        /// The session stream that carried a registration or heartbeat.
        stream: Option<StreamId>,
        /// The origin of the command. The driver sets the wall time.
        provenance: Provenance,
        /// The client for which a broker forwards the command; `None` if a node sends it on its own behalf.
        requester: Option<Requester>,
        /// The metadata history that the sending broker has followed, if it reports one.
        lineage: Option<BrokerLineage>,
        command: Box<Command>,
    },
    /// A broker's session stream ended.
    StreamClosed { stream: StreamId, end: StreamEnd },
    /// The result of [`Effect::RunBalancerRound`].
    BalancerRoundFinished(Box<FinishedRound>),
    /// A timer tick. Due every [`TICK_INTERVAL_MS`], after all events that were already waiting.
    Tick,
}

/// The interval of [`Event::Tick`], in milliseconds.
pub const TICK_INTERVAL_MS: u64 = 50;

/// The payload of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    /// No metadata: a blank entry or a membership change.
    Blank,
    /// An encoded batch.
    Batch(Bytes),
}

/// An action for the shell. Effects must be applied in order.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Appends the batch to the log, but only as the leader of `term`. The shell must report the outcome exactly once:
    /// as [`Event::Applied`], as [`Event::ProposalRejected`] if the batch can never commit, or through
    /// [`Event::LeadershipLost`].
    Propose {
        term: Term,
        base_offset: MetadataOffset,
        /// The encoded batch, for [`Entry::Batch`].
        batch: Bytes,
    },
    /// Replies to a command.
    Reply {
        id: CommandId,
        result: Result<Reply, Refusal>,
        /// The result is visible in any image whose `next_offset` is at least this offset.
        visible_at: MetadataOffset,
    },
    /// Publishes the committed state to followers. Emitted for every applied entry.
    Publish(Publication),
    /// This node became the active controller.
    Activated { term: Term },
    /// This node is no longer active. The shell closes the session streams and redirects the brokers.
    Deactivated {
        /// The term in which the node was active.
        term: Term,
    },
    /// A history that was lost in a rollback has used this leader's term. The shell makes the quorum elect a leader in
    /// a term above this one; nothing is decided until then.
    RaiseTerm(Term),
    /// Runs a round of the balancer on another thread, and reports [`Event::BalancerRoundFinished`] exactly once.
    RunBalancerRound(Box<Round>),
    /// An unresponsive broker was fenced. The shell logs it.
    BrokerFenced(ExpiredSession),
    /// An unclean election was committed. The shell counts and logs the lost records.
    UncleanElectionCommitted(UncleanElection),
    /// A decision failed and its command was rejected. This is a bug, which the shell counts and logs.
    DecisionFailed { command: Box<Command>, message: String },
    /// The log cannot be replayed any further. The shell serves reads at the last good offset and alerts the operator.
    Quarantined(Quarantine),
}

/// The committed state after an entry.
#[derive(Clone, Debug)]
pub struct Publication {
    /// The last position applied.
    pub position: LogPosition,
    pub image: Arc<Image>,
    /// The entry's batch, if it has one.
    pub batch: Option<PublishedBatch>,
}

/// A batch that was committed.
#[derive(Clone, Debug)]
pub struct PublishedBatch {
    /// The encoded batch, as stored in the log.
    pub bytes: Bytes,
    pub batch: Arc<MetadataBatch>,
    /// Applied or skipped. The outcome is the same on every node.
    pub outcome: ReplayOutcome,
    /// The changes that the batch made; empty if it was skipped.
    pub delta: Arc<Delta>,
}

/// The reason why a node cannot replay the log any further.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Quarantine {
    /// A record contradicts the state.
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// The batch is corrupt, or was written by a newer release.
    #[error("cannot decode the batch at position {position:?}: {error}")]
    Decode {
        position: LogPosition,
        error: DecodeError,
    },
}
