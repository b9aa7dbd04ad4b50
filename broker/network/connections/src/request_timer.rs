//! Times request handlers: when a handler first waited, and how long a thread worked on it.
//!
//! This module must not know what the work is.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

use broker_core::pipeline::RequestId;
use broker_requests::quotas::QuotaMeter;
use broker_requests::response::{HandlerStep, PendingStep};
use host::Clock;
use ids::Moment;

/// A progress report from a running request.
pub struct StepReport {
    pub id: RequestId,
    pub step: HandlerStep,
    /// The time at which the handler first waited or completed.
    pub first_yield: Moment,
}

/// A future that resolves to a [`StepReport`].
pub struct TimedStep {
    id: RequestId,
    step: PendingStep<HandlerStep>,
    clock: Arc<dyn Clock>,
    first_yield: Option<Moment>,
}

impl TimedStep {
    /// Wraps a pending step of request `id`.
    pub fn new(id: RequestId, step: PendingStep<HandlerStep>, clock: &Arc<dyn Clock>) -> TimedStep {
        TimedStep {
            id,
            step,
            clock: Arc::clone(clock),
            first_yield: None,
        }
    }
}

impl Future for TimedStep {
    type Output = StepReport;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<StepReport> {
        let TimedStep {
            id,
            step,
            clock,
            first_yield,
        } = self.get_mut();
        let polled = step.as_mut().poll(context);
        let id = *id;
        let first_yield = *first_yield.get_or_insert_with(|| clock.now());
        polled.map(|step| StepReport {
            id,
            step,
            first_yield,
        })
    }
}

/// Runs `work` and charges the time spent polling it, excluding waits, to the request quota.
pub async fn charge_cpu_time<F: Future>(work: F, clock: &dyn Clock, meter: Option<&QuotaMeter>) -> F::Output {
    let mut work = pin!(work);
    let Some(meter) = meter else {
        return work.await;
    };
    poll_fn(|context| {
        let start = clock.now();
        let polled = work.as_mut().poll(context);
        meter.record_request_time(clock.now().since(start));
        polled
    })
    .await
}
