//! Script commands for elections and log reports.

use std::time::Duration;

use controller_core::command::{Command, ElectLeaders, ElectionType};
use controller_core::driver::event::TICK_INTERVAL_MS;
use controller_core::refusal::PartitionName;
use ids::{BrokerId, LeaderEpoch};
use metadata::image::{LogEndPosition, LogReport};

use super::{Line, ScriptRunner};

impl ScriptRunner {
    /// Runs `elect preferred|unclean [PARTITION…]`. No partition means all.
    pub(super) fn elect(&mut self, line: &Line<'_>) -> Option<String> {
        let kind = match line.words[0] {
            "preferred" => ElectionType::Preferred,
            "unclean" => ElectionType::Unclean,
            other => panic!("no such election: {other}"),
        };
        let named = line.words[1..].iter().map(|text| name(text));
        let named: Vec<(String, i32)> = named.map(|entry| (entry.0, entry.1)).collect();
        self.call(Command::ElectLeaders(ElectLeaders {
            kind,
            partitions: (!named.is_empty()).then_some(named),
            timeout_ms: 10_000,
        }))
    }

    pub(super) fn preview(&mut self, line: &Line<'_>) -> Option<String> {
        self.call(Command::PreviewElection(name(line.words[0])))
    }

    /// Runs `log BROKER PARTITION end=N [epoch=N] [committed=N [missing=N]] [since=N [previous=N]]`, which sets the log report in the
    /// broker's heartbeats. `since` is the offset at which the last epoch starts, and `previous` the epoch before it. `missing` is
    /// the epoch of the last committed record, which the log has lost. `lacks=records` marks it as incomplete, and so does
    /// `gap=N`, the end of a gap.
    pub(super) fn log(&mut self, line: &Line<'_>) -> Option<String> {
        let number = |key: &str| line.pairs.get(key).map(|text| text.parse::<i32>().unwrap());
        let log_end = LogEndPosition {
            last_epoch: number("epoch").map(LeaderEpoch),
            end_offset: number("end").unwrap().into(),
        };
        let id = self.partition_id(line.words[1]);
        let logs = &mut self.fixture.brokers.get_mut(&line.broker()).unwrap().logs;
        let report = LogReport {
            leader_epoch: LeaderEpoch::default(),
            log_end,
            before_last_epoch: number("since").map(|offset| LogEndPosition {
                last_epoch: number("previous").map(LeaderEpoch),
                end_offset: offset.into(),
            }),
            committed_end: number("committed").unwrap_or(0).into(),
            missing_epoch: number("missing").map(LeaderEpoch),
            is_incomplete: line.pairs.contains_key("lacks") || line.pairs.contains_key("gap"),
            gap_end: number("gap").map(i64::from),
        };
        logs.insert(id, report);
        None
    }

    /// Runs `reports BROKER…`: each broker sends a heartbeat, and one tick passes.
    pub(super) fn reports(&mut self, line: &Line<'_>) -> Option<String> {
        for id in &line.words {
            self.fixture
                .send_heartbeat(self.fixture.heartbeat(BrokerId(id.parse().unwrap())))
                .unwrap();
        }
        self.fixture.advance(Duration::from_millis(TICK_INTERVAL_MS));
        self.take_election_replies()
    }

    /// Returns the replies that were waiting for log reports.
    pub(super) fn take_election_replies(&mut self) -> Option<String> {
        use controller_core::command::Reply::{ElectionPreviewed, LeadersElected};
        let replies = self.fixture.replies.extract_if(.., |_, reply| {
            matches!(reply, Ok(LeadersElected(_) | ElectionPreviewed(_)))
        });
        let lines: Vec<String> = replies
            .filter_map(|(_, reply)| super::format_reply(&reply))
            .collect();
        (!lines.is_empty()).then(|| lines.join("\n    "))
    }
}

fn name(text: &str) -> PartitionName {
    let (topic, index) = text.rsplit_once('-').expect("topic-partition");
    PartitionName(topic.to_owned(), index.parse().unwrap())
}
