//! The mark that an orderly end leaves for the next process (R1.15).

use ids::{BrokerEpoch, IncarnationId};

/// What a broker that ends in order leaves in its directories; the next process brings it to the controller (R1.15).
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "CleanShutdownFileHandler")]
pub struct CleanShutdownMarker {
    /// Of the last process that served from these directories.
    pub epoch: BrokerEpoch,
    /// The processes since then that were stopped before they heard of an epoch of their own, the last one last. Each
    /// may still come to be registered, when its controller gets to it; it led nothing and was in no in-sync set.
    pub unserved: Vec<IncarnationId>,
}

/// As many processes are remembered. One that is not merely counts as one after a kill.
const UNSERVED_MAX: usize = 16;

impl CleanShutdownMarker {
    /// The mark of process `me`, which found the mark `found`: with its `own` epoch or, where it heard of none and so has
    /// served nothing, the one that it found. Nothing where nobody knows what lies there.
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
