//! Work that a controller or broker should be making progress with, and is not.

use grpc::v1;
use serde::Serialize;

/// A move, a repair or a cleanup that has made no progress for some time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StallView {
    /// Such as "the move of orders-0 to broker 3".
    pub work: String,
    /// The partition that the work belongs to, if any.
    pub topic: Option<String>,
    pub partition: Option<i32>,
    /// The brokers that it involves.
    pub brokers: Vec<i32>,
    /// The time since its last progress.
    pub duration_ms: u64,
    pub cause: String,
    pub next: String,
}

impl From<v1::Stall> for StallView {
    fn from(stall: v1::Stall) -> Self {
        Self {
            work: stall.work,
            partition: stall.topic.is_some().then_some(stall.partition),
            topic: stall.topic,
            brokers: stall.brokers,
            duration_ms: stall.duration_ms,
            cause: stall.cause,
            next: stall.next_step,
        }
    }
}

impl StallView {
    /// Returns the work and the cause in one line.
    pub fn describe(&self) -> String {
        format!(
            "{} has been stalled for {} s: {}",
            self.work,
            self.duration_ms / 1000,
            self.cause
        )
    }
}
