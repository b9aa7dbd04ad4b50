//! The work that a lane leaves to others, because it must not wait for a sync thread, the network or the object store.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use broker_core::replica::IsrProposal;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::dirs::DirIndex;
use crate::fetcher_command::FetcherCommand;
use crate::sync::SyncQueues;
use crate::wal_inbox::WalInbox;

/// Files to delete after a delay.
#[derive(Debug)]
pub enum PendingDeletion {
    /// A partition's renamed directory.
    Partition(DirIndex, PathBuf),
    /// Renamed files of a segment.
    Files(Vec<PathBuf>),
}

/// The queues into which all lanes put their effects. Sending never blocks, and does nothing after the broker has stopped.
pub struct Outbox {
    pub(crate) syncs: SyncQueues,
    pub(crate) wal: Arc<WalInbox>,
    proposals: UnboundedSender<IsrProposal>,
    fetcher_commands: UnboundedSender<FetcherCommand>,
    deletions: UnboundedSender<(Duration, PendingDeletion)>,
}

/// The receiving ends of an [`Outbox`].
pub struct OutboxReceivers {
    pub proposals: UnboundedReceiver<IsrProposal>,
    pub fetcher_commands: UnboundedReceiver<FetcherCommand>,
    /// Each deletion comes with its delay.
    pub deletions: UnboundedReceiver<(Duration, PendingDeletion)>,
}

impl Outbox {
    /// Creates the queues.
    pub fn new(syncs: SyncQueues, wal: Arc<WalInbox>) -> (Outbox, OutboxReceivers) {
        let (proposals, proposals_rx) = unbounded_channel();
        let (fetcher_commands, fetcher_commands_rx) = unbounded_channel();
        let (deletions, deletions_rx) = unbounded_channel();
        let outbox = Outbox {
            syncs,
            wal,
            proposals,
            fetcher_commands,
            deletions,
        };
        let receivers = OutboxReceivers {
            proposals: proposals_rx,
            fetcher_commands: fetcher_commands_rx,
            deletions: deletions_rx,
        };
        (outbox, receivers)
    }

    pub(crate) fn propose_isr(&self, proposal: IsrProposal) {
        let _ = self.proposals.send(proposal);
    }

    pub(crate) fn send_to_fetcher(&self, command: FetcherCommand) {
        let _ = self.fetcher_commands.send(command);
    }

    /// Schedules files for deletion after `delay` (`file.delete.delay.ms`).
    pub(crate) fn remove_later(&self, delay: Duration, deletion: PendingDeletion) {
        let _ = self.deletions.send((delay, deletion));
    }
}
