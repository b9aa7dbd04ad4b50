//! Timers that work with Tokio and with an [`Executor`](crate::Executor).

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::{self, BoxFuture, Either};
use tokio::task::coop;

use crate::executor;

type Sleep = Either<tokio::time::Sleep, BoxFuture<'static, ()>>;

/// A future did not complete in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

impl From<Elapsed> for std::io::Error {
    fn from(_: Elapsed) -> Self {
        std::io::ErrorKind::TimedOut.into()
    }
}

/// Sleeps for `duration`, counted from this call.
pub fn sleep(duration: Duration) -> Sleep {
    match executor::current() {
        None => Either::Left(tokio::time::sleep(duration)),
        Some(executor) => Either::Right(executor.sleep(duration)),
    }
}

/// Sleeps for `duration`, or forever if it is `None`.
pub async fn sleep_or_pending(duration: Option<Duration>) {
    match duration {
        Some(duration) => sleep(duration).await,
        None => future::pending().await,
    }
}

/// Waits for `work` for at most `duration`, counted from this call. A result that is ready wins against the timeout.
pub fn timeout<F: Future>(duration: Duration, work: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
    Timeout {
        work,
        timer: sleep(duration),
    }
}

pin_project_lite::pin_project! {
    struct Timeout<F> {
        #[pin]
        work: F,
        #[pin]
        timer: Sleep,
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        let had_budget = coop::has_budget_remaining();
        if let Poll::Ready(result) = this.work.poll(context) {
            return Poll::Ready(Ok(result));
        }
        std::task::ready!(poll_timer(this.timer, had_budget, context));
        Poll::Ready(Err(Elapsed))
    }
}

/// Tokio's resources report `Pending` once a task has used up its budget. Work that always uses it up must still time out,
/// but work that had none may be ready.
fn poll_timer(timer: Pin<&mut Sleep>, work_had_budget: bool, context: &mut Context<'_>) -> Poll<()> {
    if work_had_budget && !coop::has_budget_remaining() {
        Pin::new(&mut coop::unconstrained(timer)).poll(context)
    } else {
        timer.poll(context)
    }
}
