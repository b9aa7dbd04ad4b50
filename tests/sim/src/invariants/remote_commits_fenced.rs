//! A pointer changes only at the request of the current leader, based on the previous pointer. A sweep relies on this when
//! it deletes the uploads of earlier leaders and of abandoned commits.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, PartitionId};
use metadata::remote_log::{RemoteChange, RemoteLog};

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;
use crate::store::TieringEvent;

/// Tracks the requested commits.
#[derive(Default)]
pub struct RemoteCommitsFenced {
    newest: NewestImage,
    requested: BTreeMap<PartitionId, Vec<(LeaderEpoch, RemoteLog)>>,
}

impl Invariant for RemoteCommitsFenced {
    fn name(&self) -> &'static str {
        "only the leader replaces the pointer that it has seen"
    }

    fn source(&self) -> &'static str {
        "tiered-storage.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Observation::Tiering(TieringEvent::CommitRequested(RemoteChange::Log {
            partition,
            leader_epoch,
            log,
        })) = observation
        {
            self.requested
                .entry(*partition)
                .or_default()
                .push((*leader_epoch, *log));
        }
        let Some(before) = self.newest.advance(observation) else {
            return Ok(());
        };
        for id in self.newest.image.remote.changed_since(&before.remote) {
            let version = before.remote.log(id).version;
            let log = RemoteLog {
                version,
                ..self.newest.image.remote.log(id)
            };
            let epoch = before.partition(id).map(|state| state.leader_epoch);
            let is_requested = self
                .requested
                .entry(id)
                .or_default()
                .iter()
                .any(|request| (Some(request.0), request.1) == (epoch, log));
            // The controller itself empties the pointer when tiering is turned off, and for a recopy.
            if !is_requested
                && !self.newest.was_recopied(&before, id)
                && log
                    != (RemoteLog {
                        version,
                        ..RemoteLog::default()
                    })
            {
                return Err(format!("{id}: the leader of {epoch:?} has not requested {log:?}"));
            }
        }
        Ok(())
    }
}
