//! `connections.max.idle.ms`: finds out that nothing has happened on a connection for so long, with one timer for many requests.
//!
//! Must not: touch the runtime's timers while the connection is busy.

use std::pin::Pin;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use tokio::time::{Sleep, sleep};

/// The limit, and a timer that ends no later than it can be reached.
pub struct IdleTimer(Option<(Duration, Pin<Box<Sleep>>)>);

impl IdleTimer {
    /// A connection is idle after so long, or never.
    pub fn new(limit: Option<Duration>) -> IdleTimer {
        IdleTimer(limit.map(|limit| (limit, Box::pin(sleep(limit)))))
    }

    /// Ends when the limit has passed since this moment.
    pub async fn expired(&mut self, since: Moment, clock: &dyn Clock) {
        let Some((limit, timer)) = &mut self.0 else {
            return std::future::pending().await;
        };
        loop {
            timer.as_mut().await;
            match limit.saturating_sub(clock.now().since(since)) {
                Duration::ZERO => return,
                remaining => timer.set(sleep(remaining)),
            }
        }
    }
}
