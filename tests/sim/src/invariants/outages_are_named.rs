//! Whenever a correct client has failed on a partition or group for 30 seconds, the status names it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Invariant;
use crate::observation::Observation;

const NAMED_AFTER: Duration = Duration::from_secs(30);

/// A client fails a little longer than its cause lasts, and a new cause takes some seconds to become an outage.
const TOLERANCE: Duration = Duration::from_secs(10);

/// Remembers when the status last named each failure.
#[derive(Default)]
pub struct OutagesAreNamed {
    named_at: BTreeMap<String, Duration>,
}

impl Invariant for OutagesAreNamed {
    fn name(&self) -> &'static str {
        "the status names every lasting failure"
    }

    fn source(&self) -> &'static str {
        "troubleshooting.md, outages"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::ClientFails {
            what,
            at,
            duration,
            status,
            ..
        } = observation
        else {
            return Ok(());
        };
        if status.is_some() {
            self.named_at.insert(what.clone(), *at);
        }
        let is_named = self
            .named_at
            .get(what)
            .is_some_and(|named_at| *at <= *named_at + TOLERANCE);
        if *duration >= NAMED_AFTER && !is_named {
            return Err(format!("{what} for {duration:?}, and the status names no cause"));
        }
        Ok(())
    }
}
