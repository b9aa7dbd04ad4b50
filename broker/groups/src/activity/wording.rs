//! Puts the problem of a group into the words of a finding.

use std::time::Duration;

use findings::{Code, Finding};
use groups_core::{ClientInfo, EventKind, GroupEvent, HistoryEntry};
use ids::Moment;
use text::amounts::pluralize;
use text::escape::escape_control;
use text::shell::{shell_operand, shell_option, shell_quote};
use text::times::format_duration;

use super::problems::{Behind, Failures, Problem, Stuck, Waiting};

/// The default, by which a member's last heartbeat may precede its failure.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);

/// Who asks about which group, and when.
pub(super) struct Audience<'a> {
    pub group: &'a str,
    pub sees_topic: &'a dyn Fn(&str) -> bool,
    pub now: Moment,
    pub now_ms: i64,
}

impl Audience<'_> {
    /// Creates a finding whose summary continues "the group NAME".
    fn finding(&self, code: Code, predicate: &str) -> Finding {
        let mut finding = Finding::new(code, format!("the group {} {predicate}", shell_quote(self.group)));
        finding.subject.group = Some(self.group.to_owned());
        finding
    }

    fn time_ms(&self, at: Moment) -> i64 {
        self.now_ms.saturating_sub(millis(self.now.since(at)))
    }

    /// Returns a number of events with their period, such as "3 times in the last 40 s".
    fn times(&self, failures: &Failures) -> String {
        let period = span(self.now.since(failures.first_at).max(Duration::from_secs(1)));
        match failures.count {
            1 => format!("once in the last {period}"),
            count => format!("{count} times in the last {period}"),
        }
    }

    fn position(&self, waiting: &Waiting) -> String {
        let partition = format!("{}-{}", waiting.topic, waiting.partition.index.0);
        if !(self.sees_topic)(&waiting.topic) {
            "makes no progress in a topic that you may not describe".to_owned()
        } else if waiting.is_committed {
            format!("is still at offset {} of {partition}", waiting.next.0)
        } else {
            format!("has committed no offset in {partition}")
        }
    }
}

/// Returns the finding for a problem.
pub(super) fn finding(audience: &Audience<'_>, problem: &Problem) -> Finding {
    match problem {
        Problem::Failures {
            failures,
            join,
            assignors,
            stuck,
        } => {
            let mut finding = match failures.last.event.kind {
                EventKind::PollTimeout => poll_timeout(audience, failures),
                EventKind::DuplicateInstance => duplicate_instance(audience, failures, join.as_deref()),
                EventKind::AssignorMismatch => assignor_mismatch(audience, failures, assignors),
                _ => session_timeout(audience, failures, join.as_deref()),
            };
            if let Some(stuck) = stuck {
                finding.summary += &format!(", and {}", audience.position(&stuck.waiting));
                if !stuck.is_loop {
                    finding = finding
                        .cause("its successor has made no progress either, so this may be a crash loop, or a record on which it hangs");
                }
                finding = with_record(audience, finding, &stuck.waiting);
            }
            finding.since_ms(audience.time_ms(failures.first_at))
        }
        Problem::CrashLoop(stuck) => crash_loop(audience, stuck),
        Problem::AssignorsDiffer(assignors) => assignors_differ(audience, assignors),
        Problem::FallingBehind(behind) => falling_behind(audience, behind),
    }
}

fn poll_timeout(audience: &Audience<'_>, failures: &Failures) -> Finding {
    let event = &failures.last.event;
    let predicate = format!(
        "has lost a member to its poll timeout {}",
        audience.times(failures)
    );
    let limit = event
        .timeout
        .map(|timeout| format!(" is {}", timeout.as_millis()));
    audience
        .finding(Code::GroupPollTimeout, &predicate)
        .cause(last_event(event))
        .step(format!(
            "process fewer records between two polls (max.poll.records in Java), or allow more time: \
             max.poll.interval.ms{}",
            limit.unwrap_or_default()
        ))
}

fn session_timeout(audience: &Audience<'_>, failures: &Failures, join: Option<&HistoryEntry>) -> Finding {
    let event = &failures.last.event;
    let predicate = format!(
        "has lost a member to its session timeout {}",
        audience.times(failures)
    );
    let silence = event.timeout.map(|timeout| format!(" for {}", span(timeout)));
    let mut finding = audience
        .finding(Code::GroupSessionTimeout, &predicate)
        .cause(format!(
            "the last was {}, which sent no heartbeat{}",
            client(&event.client),
            silence.unwrap_or_default()
        ))
        .step("find out whether that process was killed, paused or cut off; on shutdown, it must close its consumer");
    let silence = event.timeout.unwrap_or_default();
    let had_time_to_hang = |join: &HistoryEntry| {
        let stayed = failures.last.at.since(join.at);
        join.event
            .timeout
            .is_some_and(|interval| stayed.saturating_add(HEARTBEAT_INTERVAL) >= interval + silence)
    };
    if join.is_none_or(had_time_to_hang) {
        finding = finding.step(
            "check whether it exceeded max.poll.interval.ms: after that poll timeout, static members and librdkafka \
             with group.protocol=consumer only stop their heartbeats",
        );
    }
    finding
}

fn duplicate_instance(
    audience: &Audience<'_>,
    failures: &Failures,
    holder: Option<&HistoryEntry>,
) -> Finding {
    let event = &failures.last.event;
    let instance = event.instance.as_ref().map_or("", |instance| instance.as_str());
    let predicate = format!(
        "has had two clients with the group.instance.id {} {}",
        shell_quote(instance),
        audience.times(failures)
    );
    let mut finding = audience
        .finding(Code::GroupInstanceDuplicated, &predicate)
        .cause(format!("the last to be rejected was {}", client(&event.client)));
    if let Some(holder) = holder {
        finding = finding.cause(format!(
            "the last to join with it was {}",
            client(&holder.event.client)
        ));
    }
    finding
        .step("give each consumer its own group.instance.id, such as the name of its pod in a StatefulSet")
        .step("if one replaces the other, close the old consumer first, or wait for its session to time out")
}

fn assignor_mismatch(audience: &Audience<'_>, failures: &Failures, assignors: &[String]) -> Finding {
    let predicate = format!(
        "has rejected a client for its assignor {}",
        audience.times(failures)
    );
    let finding = audience
        .finding(Code::GroupAssignorsDiffer, &predicate)
        .cause(last_event(&failures.last.event));
    if assignors.is_empty() {
        return finding
            .step("give all consumers the same partition.assignment.strategy or group.remote.assignor, and check that no other kind of application uses this group.id");
    }
    let names = text::list::join(
        assignors.iter().map(|name| shell_quote(&format!("{name:.100}"))),
        ", ",
    );
    finding.cause(format!("the members support {names}")).step(
        "add one of those to its partition.assignment.strategy; to change the assignor, deploy both first",
    )
}

fn assignors_differ(audience: &Audience<'_>, assignors: &[(String, usize)]) -> Finding {
    let votes = assignors
        .iter()
        .map(|(name, members)| format!("{name} ({})", pluralize(*members, "member")));
    let predicate = format!(
        "has members that ask for different assignors: {}",
        text::list::join(votes, ", ")
    );
    audience
        .finding(Code::GroupAssignorsDiffer, &predicate)
        .cause("the majority decides, so a restart can change the assignor and move every partition")
        .step("give all consumers the same group.remote.assignor")
}

fn crash_loop(audience: &Audience<'_>, stuck: &Stuck) -> Finding {
    let waiting = &stuck.waiting;
    let predicate = format!(
        "{}, while members have joined and left {}",
        audience.position(waiting),
        audience.times(&stuck.departures)
    );
    let group = shell_operand(audience.group);
    let finding = audience
        .finding(Code::GroupCrashLoop, &predicate)
        .since_ms(audience.time_ms(waiting.since))
        .cause(last_event(&stuck.departures.last.event))
        .step(format!(
            "read the application's log at the times of `millrace group history {group}`: it probably crashes on one \
             record, or before it commits"
        ));
    let finding = with_record(audience, finding, waiting);
    if !waiting.is_committed || !(audience.sees_topic)(&waiting.topic) {
        return finding;
    }
    let skip = format!(
        "if the first of them is the cause, stop the consumers, and skip it with \
         `millrace group reset-offsets {} --to-offset {} --execute {group}`",
        shell_option(
            "topic",
            &format!("{}:{}", waiting.topic, waiting.partition.index.0)
        ),
        waiting.next.0.saturating_add(1)
    );
    finding.last_resort(skip, "that record for this group")
}

/// Adds the partition to the subject, and the command that shows its first unread records.
fn with_record(audience: &Audience<'_>, finding: Finding, waiting: &Waiting) -> Finding {
    if !(audience.sees_topic)(&waiting.topic) {
        return finding;
    }
    let index = waiting.partition.index.0;
    let from = if waiting.is_committed {
        format!("--offset {}", waiting.next.0)
    } else {
        "--from-beginning".to_owned()
    };
    finding
        .partitions([(waiting.topic.as_str(), index)])
        .step(format!(
            "look at the first unread records with `millrace consume --partition {index} {from} -n 5 -e {}`",
            shell_operand(&waiting.topic)
        ))
}

fn falling_behind(audience: &Audience<'_>, behind: &Behind) -> Finding {
    let rates = behind.rates;
    let per_second = |count: i64| count as f64 / rates.window.as_secs_f64();
    let age = behind.time_behind.map(|age| format!(" and {}", span(age)));
    let mut predicate = format!(
        "is falling behind in {}: its lag is {}{}",
        behind.topic,
        pluralize(behind.lag, "record"),
        age.unwrap_or_default()
    );
    match behind.time_until_loss() {
        Some(Duration::ZERO) => predicate += ", and the retention may delete unread records now",
        Some(time) => {
            predicate += &format!(
                ", and it will meet the retention in {}, which then deletes unread records",
                span(time)
            )
        }
        None => {}
    }
    if !(audience.sees_topic)(&behind.topic) {
        let predicate = "is falling behind in a topic that you may not describe";
        return audience
            .finding(Code::GroupFallingBehind, predicate)
            .step("make its consumers faster");
    }
    let step = if rates.consumed == 0 {
        "find out whether its consumers hang, wait for an open transaction, or fail to commit".to_owned()
    } else if behind.members < behind.partitions {
        format!(
            "add consumers, up to the topic's {}, or make them faster",
            pluralize(behind.partitions, "partition")
        )
    } else {
        "make its consumers faster, or add partitions and consumers".to_owned()
    };
    audience
        .finding(Code::GroupFallingBehind, &predicate)
        .topic(&behind.topic)
        .cause(format!(
            "in the last {}, {:.1} records/s were written and {:.1} records/s committed",
            span(rates.window),
            per_second(rates.produced),
            per_second(rates.consumed)
        ))
        .step(step)
        .step(format!(
            "see whether one partition has most of the lag, with `millrace group describe {}`",
            shell_operand(audience.group)
        ))
}

fn last_event(event: &GroupEvent) -> String {
    // Text between backticks would be shown as a command.
    let reason = escape_control(&event.reason).replace('`', "'");
    let who = client(&event.client);
    if reason.is_empty() {
        format!("the last was {who}, which gave no reason")
    } else {
        format!("the last was {who}: {reason}")
    }
}

fn client(client: &ClientInfo) -> String {
    format!(
        "client {} at {}",
        shell_quote(&client.id),
        client.host.trim_start_matches('/')
    )
}

fn millis(duration: Duration) -> i64 {
    duration.as_millis().try_into().unwrap_or(i64::MAX)
}

fn span(duration: Duration) -> String {
    format_duration(millis(duration))
}
