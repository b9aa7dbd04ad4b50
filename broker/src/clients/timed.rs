//! The work of a connection with a clock beside it: when a handler first had to wait, and how long a thread worked.
//!
//! Must not: know what the work is.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

use broker_core::pipeline::RequestId;
use host::Clock;
use ids::Moment;

use crate::handlers::answer::{Later, Step};
use crate::quotas::Meter;

/// What a request at work reports.
pub struct Report {
    /// Which.
    pub id: RequestId,
    /// What.
    pub step: Step,
    /// When its handler first had to wait for something, or ended.
    pub waited: Moment,
}

/// A report that is still to come.
pub struct Timed {
    id: RequestId,
    step: Later<Step>,
    clock: Arc<dyn Clock>,
    waited: Option<Moment>,
}

impl Timed {
    /// Of this request.
    pub fn of(id: RequestId, step: Later<Step>, clock: &Arc<dyn Clock>) -> Timed {
        Timed {
            id,
            step,
            clock: Arc::clone(clock),
            waited: None,
        }
    }
}

impl Future for Timed {
    type Output = Report;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Report> {
        let Timed {
            id,
            step,
            clock,
            waited,
        } = self.get_mut();
        let polled = step.as_mut().poll(context);
        let (id, waited) = (*id, *waited.get_or_insert_with(|| clock.now()));
        polled.map(|step| Report { id, step, waited })
    }
}

/// Counts how long a thread works for a future; waits are not in it.
pub async fn counted<F: Future>(work: F, clock: &dyn Clock, meter: Option<&Meter>) -> F::Output {
    let mut work = pin!(work);
    let Some(meter) = meter else {
        return work.await;
    };
    poll_fn(|context| {
        let began = clock.now();
        let polled = work.as_mut().poll(context);
        meter.worked(clock.now().since(began));
        polled
    })
    .await
}
