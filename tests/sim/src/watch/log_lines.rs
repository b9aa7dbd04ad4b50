//! Collects what the brokers log. Warnings go into the trace, and some messages are evidence for the checkers.

use std::cell::{Cell, RefCell};
use std::fmt::{Debug, Write as _};
use std::sync::Once;

use ids::{Offset, PartitionId, PartitionIndex};
use local_log::TopicPartition;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Metadata, Subscriber, span};

use super::watcher::Watcher;
use crate::coverage::Mark;
use crate::node::Output;
use crate::observation::Observation;
use crate::store::TieringEvent;
use crate::timeline::TimelineEvent;

/// The starts of the messages that show a rare branch.
const MARKS: &[(&str, Mark)] = &[
    ("cannot read remote records", Mark::ObjectUnreadable),
    ("deleting old segments", Mark::SegmentsExpired),
    (
        "kept a copy of the records to truncate",
        Mark::TruncatedRecordsKept,
    ),
    (
        "log deleted, because its mirror copies it again",
        Mark::DiscardedLogFound,
    ),
    ("log moved", Mark::LogMoved),
    ("repaired the log", Mark::SegmentRepaired),
    ("the cluster has no such partition", Mark::StrayFound),
    ("the disk is full", Mark::DiskFull),
    ("the partition is not assigned to this broker", Mark::StrayFound),
    ("truncated the whole log", Mark::LogFullyTruncated),
];

/// The starts of the messages that no fault explains.
const ALARMS: &[&str] = &[
    "a request handler panicked",
    "cannot encode a",
    "the write-ahead log has an invalid batch",
];

thread_local! {
    static LINES: RefCell<Vec<Line>> = const { RefCell::new(Vec::new()) };
    static TRACES_INFO: Cell<bool> = const { Cell::new(false) };
}

#[derive(Default)]
struct Line {
    is_traced: bool,
    message: String,
    /// The fields of a line that is traced.
    fields: String,
    /// The name of the partition that the line is about.
    partition: String,
    /// The operation and the error of a disk fault.
    fault: String,
}

/// Starts to collect the lines of a run on this thread. A full trace has informational lines too.
pub fn start(is_full_trace: bool) {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        tracing::subscriber::set_global_default(Collector).expect("nothing else collects logs")
    });
    TRACES_INFO.set(is_full_trace);
}

/// Drops the lines of a process that has failed to start or has ended, so that the next one is not blamed for them.
pub fn clear() {
    LINES.with_borrow_mut(Vec::clear);
}

impl Watcher {
    /// Reports the lines since the last call.
    pub fn report_log_lines(&self) {
        for line in LINES.take() {
            if line.is_traced {
                self.ports
                    .emit(Output::Log(format!("{}{}", line.message, line.fields)));
            }
            if let Some((_, mark)) = MARKS.iter().find(|(start, _)| line.message.starts_with(start)) {
                self.ports.mark(*mark);
            }
            if ALARMS.iter().any(|start| line.message.starts_with(start)) || line.fields.contains("panicked")
            {
                self.ports.alarm(format!("{}{}", line.message, line.fields));
            }
            if let Some(observation) = self.evidence_in(&line) {
                self.ports.observe(observation);
            }
            let partition = self.replica_named(&line.partition);
            let event = TimelineEvent::Logged(line.message + &line.fault);
            self.ports.emit(Output::Note(event, partition));
        }
    }

    /// Also finds a replica whose topic was deleted.
    fn replica_named(&self, name: &str) -> Option<PartitionId> {
        let name = TopicPartition::parse(name)?;
        let index = PartitionIndex(name.partition);
        if let Some(topic) = self.image().topic_by_name(&name.topic) {
            return Some(PartitionId {
                topic: topic.id,
                index,
            });
        }
        let state = self.state.lock();
        let mut replicas = state.replicas.iter();
        let (id, _) = replicas.find(|(id, watched)| id.index == index && watched.topic == name.topic)?;
        Some(*id)
    }

    fn evidence_in(&self, line: &Line) -> Option<Observation> {
        let by = self.ports.incarnation;
        if line.message == "the disk failed" {
            return Some(Observation::LogDirOffline {
                by,
                reason: line.fields.clone(),
            });
        }
        let name = TopicPartition::parse(&line.partition)?;
        let partition = PartitionId {
            topic: self.image().topic_by_name(&name.topic)?.id,
            index: PartitionIndex(name.partition),
        };
        let is_corrupt = [
            "the data on disk is corrupt",
            "a segment is damaged",
            "cannot load the",
            "cannot decode some records",
        ];
        // The broker cannot tell a bad block from a device that has failed, and a full disk leaves an index short.
        let has_other_cause = line.message.starts_with("a segment is damaged")
            && (line.fields.contains("os error 5") || line.fields.contains("index ends early"));
        if is_corrupt.iter().any(|start| line.message.starts_with(start)) && !has_other_cause {
            Some(Observation::CorruptBatch {
                by,
                partition,
                at: Offset::ZERO,
            })
        } else if line.message.starts_with("cannot compact a diskless partition") {
            Some(Observation::Tiering(TieringEvent::CompactionFailed(
                partition,
                line.fields.clone(),
            )))
        } else {
            None
        }
    }
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        match field.name() {
            "message" => {
                self.message = format!("{value:?}");
                return;
            }
            "partition" | "whom" => self.partition = format!("{value:?}"),
            "what" | "last" | "fault" => self.fault += &format!(": {value:?}"),
            _ => {}
        }
        if self.is_traced {
            write!(self.fields, " {field}={value:?}").expect("a string takes any text");
        }
    }
}

struct Collector;

impl Subscriber for Collector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        // A disk fault that repeats is logged at the debug level.
        let is_disk_fault = metadata.fields().field("whom").is_some();
        let is_coordinator_load = metadata.fields().field("share_partitions").is_some();
        metadata.is_event() && (*metadata.level() <= Level::INFO || is_disk_fault || is_coordinator_load)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::DEBUG)
    }

    fn event(&self, event: &Event<'_>) {
        let level = *event.metadata().level();
        let is_traced = level <= Level::WARN || (level == Level::INFO && TRACES_INFO.get());
        let mut line = Line {
            is_traced,
            ..Line::default()
        };
        event.record(&mut line);
        LINES.with_borrow_mut(|lines| lines.push(line));
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        unreachable!("spans are not enabled")
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
