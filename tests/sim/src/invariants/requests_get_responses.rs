//! No request waits for ever: a coordinator responds within the request's timeout, even if it cannot commit any write.

use std::time::Duration;

use super::Invariant;
use crate::observation::Observation;

/// The time that a timeout may take to fire, including a pause that is too short for the process to notice.
const TOLERANCE: Duration = Duration::from_secs(1);

/// Checks each overdue request independently.
#[derive(Default)]
pub struct RequestsGetResponses;

impl Invariant for RequestsGetResponses {
    fn name(&self) -> &'static str {
        "every request gets a response"
    }

    fn source(&self) -> &'static str {
        "consumer-groups.md, offsets.commit.timeout.ms"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::RequestOverdue {
                by,
                partition,
                overdue_by,
            } if *overdue_by > TOLERANCE => Err(format!(
                "{by:?} {partition}: a request still has no response {overdue_by:?} after its timeout"
            )),
            _ => Ok(()),
        }
    }
}
