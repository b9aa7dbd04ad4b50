//! What brokers lead and cannot serve, and the losses that they know of.

use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_time;
use grpc::v1;
use serde::Serialize;

/// A partition, coordinator or share partition that its leader has been unable to serve for some seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OutageView {
    /// `partition`, `coordinator` or `share-partition`.
    pub kind: String,
    pub topic: String,
    pub partition: i32,
    /// The group of a share partition.
    pub group: Option<String>,
    pub duration_ms: u64,
    pub last_error: String,
    /// The leader has not begun to serve, so the broker is not ready.
    pub is_unstarted: bool,
}

impl From<v1::Outage> for OutageView {
    fn from(outage: v1::Outage) -> Self {
        Self {
            kind: outage.kind,
            topic: outage.topic,
            partition: outage.partition,
            group: outage.group,
            duration_ms: outage.duration_ms,
            last_error: outage.last_error,
            is_unstarted: outage.is_unstarted,
        }
    }
}

impl OutageView {
    /// Returns the partition as TOPIC-NUMBER.
    pub fn partition_name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    /// Returns the last error, with the broker and what it cannot serve.
    pub fn describe(&self, broker: i32) -> String {
        let partition = self.partition_name();
        let subject = match &self.group {
            Some(group) => format!("{partition} to the share group {group:?}"),
            None if self.kind == "coordinator" => format!("the coordinator of {partition}"),
            None => partition,
        };
        format!(
            "broker {broker} has failed to serve {subject} for {} s: {}",
            self.duration_ms / 1000,
            self.last_error
        )
    }
}

/// The events that lost or may have lost records of a partition, or metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LossView {
    /// TOPIC-NUMBER, or `metadata`.
    pub name: String,
    /// The time and the description of the latest event.
    pub time: String,
    pub cause: String,
    pub events: u32,
    /// The committed records that are known to be lost. Further ones may be.
    pub records_lost_at_least: u64,
    /// The range that contains those records, if it is known.
    pub first_offset: Option<i64>,
    pub last_offset: Option<i64>,
}

impl From<v1::Loss> for LossView {
    fn from(loss: v1::Loss) -> Self {
        Self {
            name: loss.name,
            time: format_time(loss.wall_time_ms),
            cause: loss.cause,
            events: loss.events,
            records_lost_at_least: loss.records,
            first_offset: loss.start_offset,
            last_offset: loss.end_offset.map(|end| end.saturating_sub(1)),
        }
    }
}

impl LossView {
    /// Returns the loss in one line.
    pub fn describe(&self) -> String {
        let amount = match self.records_lost_at_least {
            0 => "may have lost records".to_owned(),
            count => format!("has lost at least {}", pluralize(count, "committed record")),
        };
        let earlier = match self.events.saturating_sub(1) {
            0 => String::new(),
            count => format!(", after {}", pluralize(count, "earlier such event")),
        };
        let offsets = match self.first_offset.zip(self.last_offset) {
            Some((first, last)) => format!("; the loss is within offsets {first} to {last}"),
            None => String::new(),
        };
        format!(
            "{} {amount}: at {}, {}{earlier}{offsets}",
            self.name, self.time, self.cause
        )
    }
}
