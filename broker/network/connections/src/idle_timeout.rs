//! Implements `connections.max.idle.ms` with one timer shared by many requests.
//!
//! This module must not touch the runtime's timers while the connection is busy.

use std::pin::Pin;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use tokio::time::{Sleep, sleep};

/// The idle limit, and a timer that fires no later than the limit can be reached.
pub struct IdleTimer(Option<(Duration, Pin<Box<Sleep>>)>);

impl IdleTimer {
    /// Creates a timer with this limit. With `None` it never expires.
    pub fn new(limit: Option<Duration>) -> IdleTimer {
        IdleTimer(limit.map(|limit| (limit, Box::pin(sleep(limit)))))
    }

    /// Completes when the limit has passed since `since`.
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
