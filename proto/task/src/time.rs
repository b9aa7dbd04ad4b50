//! Timers that work with Tokio and with an [`Executor`](crate::Executor).

use std::time::Duration;

use futures::future::{self, BoxFuture, Either, FutureExt as _};

use crate::executor;

/// A future did not complete in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

impl From<Elapsed> for std::io::Error {
    fn from(_: Elapsed) -> Self {
        std::io::ErrorKind::TimedOut.into()
    }
}

/// Sleeps for `duration`, counted from this call.
pub fn sleep(duration: Duration) -> Either<tokio::time::Sleep, BoxFuture<'static, ()>> {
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
    let Some(executor) = executor::current() else {
        return Either::Left(tokio::time::timeout(duration, work).map(|result| result.or(Err(Elapsed))));
    };
    let race = future::select(Box::pin(work), executor.sleep(duration));
    Either::Right(race.map(|first| match first {
        Either::Left((result, _)) => Ok(result),
        Either::Right(_) => Err(Elapsed),
    }))
}
