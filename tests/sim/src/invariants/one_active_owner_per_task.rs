//! The coordinator never gives a member of a streams group an active task that another member still runs as active,
//! whichever broker is the coordinator.

use groups_core::TaskId;

use super::Invariant;
use super::owners::Owners;
use crate::observation::Observation;
use crate::streams_event::StreamsEvent;

/// Tracks the active tasks of the streams group's members.
#[derive(Default)]
pub struct OneActiveOwnerPerTask(Owners<TaskId>);

impl Invariant for OneActiveOwnerPerTask {
    fn name(&self) -> &'static str {
        "one active owner per task"
    }

    fn source(&self) -> &'static str {
        "G-2, Z-6"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Streams(event) = observation else {
            return Ok(());
        };
        let mut conflicts = Vec::new();
        match event {
            StreamsEvent::Loaded(epoch, members) => self.0.on_loaded(*epoch, members),
            StreamsEvent::Stored(epoch, members) => self.0.on_stored(*epoch, members),
            StreamsEvent::Assigned(epoch, member, tasks) => {
                conflicts = self.0.on_assigned(*epoch, member, tasks)
            }
            StreamsEvent::Running(member, tasks) => conflicts = self.0.on_reported(member, tasks),
        }
        conflicts.first().map_or(Ok(()), |conflict| {
            Err(format!(
                "{} gets task {}_{}, which {} still runs",
                conflict.member, conflict.item.subtopology, conflict.item.partition, conflict.owner
            ))
        })
    }
}
