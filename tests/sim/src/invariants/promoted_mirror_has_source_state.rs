//! After a promotion without force, a `read_committed` consumer builds the same state from the copy as from the source. No
//! deleted key has returned, and no aborted record has become committed.

use super::Invariant;
use crate::observation::Observation;

/// Compares the two states of each replica.
#[derive(Default)]
pub struct PromotedMirrorHasSourceState;

impl Invariant for PromotedMirrorHasSourceState {
    fn name(&self) -> &'static str {
        "a promoted mirror has the state of its source"
    }

    fn source(&self) -> &'static str {
        "mirrors.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::PromotedState {
            broker,
            partition,
            copy,
            source,
        } = observation
        else {
            return Ok(());
        };
        match copy
            .keys()
            .chain(source.keys())
            .find(|key| copy.get(*key) != source.get(*key))
        {
            None => Ok(()),
            Some(key) => Err(format!(
                "key {key} of {partition} is {:?} on broker {broker}, and {:?} at the source",
                copy.get(key),
                source.get(key)
            )),
        }
    }
}
