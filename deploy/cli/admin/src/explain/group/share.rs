//! Explains which record holds back the start offset of each partition of a share group. Does no I/O.

use std::cmp::Reverse;

use cli_client::share_groups::{InFlight, OldestRecord, RecordState, SharePartition};
use cli_io::terminal::list::first_lines;
use cli_io::terminal::shell_quote;
use cli_io::terminal::times::format_duration;
use wire::messages::share_group_describe::DescribedGroup;

/// Returns up to `count_max` sentences, the stalled partitions first, and the next step if one is stalled.
pub fn explain(
    group: &DescribedGroup,
    partitions: &[SharePartition],
    count_max: usize,
) -> (Vec<String>, Option<String>) {
    let mut held: Vec<_> = partitions
        .iter()
        .filter_map(|partition| {
            let in_flight = partition.in_flight.as_ref()?;
            Some((partition, in_flight, in_flight.oldest.as_ref()?))
        })
        .collect();
    held.sort_by_key(|(_, in_flight, oldest)| Reverse((is_stalled(in_flight), oldest.delivery_count)));
    let sentences = held
        .iter()
        .map(|(partition, in_flight, oldest)| sentence(group, partition, in_flight, oldest));
    let mut lines = first_lines(sentences, count_max, "; --json lists all partitions");
    if !group.members.is_empty() && partitions.is_empty() {
        lines.push("no partition is assigned: the subscribed topics do not exist, or __share_group_state is unavailable".to_owned());
    }
    let stalled = held.first().filter(|(_, in_flight, _)| is_stalled(in_flight));
    (
        lines,
        stalled.map(|(.., oldest)| next_step(&group.group_id, &oldest.state)),
    )
}

/// Returns true if a few records keep the window full. A full window is normal while all are being worked on.
pub fn is_stalled(in_flight: &InFlight) -> bool {
    in_flight.is_window_full
        && in_flight.acquired + in_flight.available < in_flight.complete + in_flight.archiving
}

fn sentence(
    group: &DescribedGroup,
    partition: &SharePartition,
    in_flight: &InFlight,
    oldest: &OldestRecord,
) -> String {
    let state = match &oldest.state {
        RecordState::Available => "waits for a member to fetch it".to_owned(),
        RecordState::Archiving => "waits to be written to the dead-letter topic".to_owned(),
        RecordState::Acquired { member, lock_left_ms } => {
            let known = group
                .members
                .iter()
                .find(|described| described.member_id == *member);
            let client = known.map_or_else(
                || "no longer in the group".to_owned(),
                |described| format!("client {} at {}", described.client_id, described.client_host),
            );
            let left = format_duration(*lock_left_ms);
            format!("is acquired by member {member} ({client}), whose lock ends in {left}")
        }
    };
    let stall = if in_flight.is_window_full {
        "; no new record is delivered until it is done, because share.partition.max.record.locks is reached"
    } else {
        ""
    };
    let SharePartition { topic, partition, .. } = partition;
    let OldestRecord {
        offset,
        delivery_count,
        ..
    } = oldest;
    format!(
        "{topic}-{partition}: offset {offset} holds the start offset back, with delivery count {delivery_count}; it {state}{stall}"
    )
}

fn next_step(group: &str, state: &RecordState) -> String {
    match state {
        RecordState::Available => "check that a member is fetching from the partition".to_owned(),
        RecordState::Acquired { member, .. } => {
            format!("wait for the lock to end, or stop member {member}, which releases its records at once")
        }
        RecordState::Archiving => format!(
            "run `millrace explain topic` for the dead-letter topic, which `millrace config get group:{}` names",
            shell_quote(group)
        ),
    }
}

#[cfg(test)]
mod tests {
    use wire::messages::share_group_describe::Member;

    use super::*;

    #[test]
    fn a_stalled_partition_comes_first_and_names_the_holder() {
        let partition = |partition, is_window_full, state| SharePartition {
            topic: "jobs".to_owned(),
            partition,
            in_flight: Some(InFlight {
                complete: 1_999,
                is_window_full,
                oldest: Some(OldestRecord {
                    offset: 37,
                    delivery_count: 2,
                    state,
                }),
                ..InFlight::default()
            }),
            ..SharePartition::default()
        };
        let held = RecordState::Acquired {
            member: "m1".to_owned(),
            lock_left_ms: 12_000,
        };
        let member = Member {
            member_id: "m1".to_owned(),
            client_id: "mailer".to_owned(),
            client_host: "/10.0.0.7".to_owned(),
            ..Member::default()
        };
        let group = DescribedGroup {
            members: vec![member],
            ..DescribedGroup::default()
        };

        let (lines, next) = explain(
            &group,
            &[
                partition(0, false, RecordState::Available),
                partition(1, true, held),
            ],
            1,
        );

        assert!(lines[0].starts_with("jobs-1: offset 37 holds the start offset back, with delivery count 2; it is acquired by member m1 (client mailer at /10.0.0.7)"));
        assert_eq!(lines[1], "and 1 more; --json lists all partitions");
        assert!(next.unwrap().contains("stop member m1"));
    }
}
