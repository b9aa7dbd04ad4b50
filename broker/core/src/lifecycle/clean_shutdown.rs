//! The marker that a clean shutdown leaves for the next process (R1.15).

use ids::{BrokerEpoch, IncarnationId};

/// The marker that a broker writes to its log directories on a clean shutdown. The next process sends it to the
/// controller (R1.15).
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "CleanShutdownFileHandler")]
pub struct CleanShutdownMarker {
    /// The broker epoch of the last process that served from these directories.
    pub epoch: BrokerEpoch,
    /// Later processes that stopped before they received a broker epoch, oldest first. The controller may still
    /// register any of them. None of them led a partition or was in an ISR.
    pub unserved: Vec<IncarnationId>,
}

/// The number of such processes to remember. A forgotten one is merely treated as an unclean shutdown.
const UNSERVED_MAX: usize = 16;

impl CleanShutdownMarker {
    /// Returns the marker that process `me` writes. It has the process's `own` epoch. A process without an epoch has
    /// served nothing, so it extends the marker that it `found`. Returns `None` if there is neither, because the state
    /// of the logs is then unknown.
    #[must_use]
    pub fn for_shutdown(
        own: Option<BrokerEpoch>,
        me: IncarnationId,
        found: Option<CleanShutdownMarker>,
    ) -> Option<CleanShutdownMarker> {
        if let Some(epoch) = own {
            let unserved = Vec::new();
            return Some(CleanShutdownMarker { epoch, unserved });
        }
        let mut stop = found?;
        stop.unserved.push(me);
        let too_many = stop.unserved.len().saturating_sub(UNSERVED_MAX);
        stop.unserved.drain(..too_many);
        Some(stop)
    }
}
