//! Finds the remedy for leaderless partitions, based on which brokers have the committed records.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::client::Client;
use cli_client::describe::{self, PartitionView};
use cli_io::terminal::list::{first_lines, join_first};
use cli_io::terminal::table::format_ids;

use super::partitions::UnhealthyPartition;

/// The maximum number of partitions per line, and of lines.
const LISTED_MAX: usize = 5;
const LINES_MAX: usize = 10;

/// The action that gives a partition a leader again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Remedy {
    /// These brokers are eligible and online.
    Wait(Vec<i32>),
    /// These brokers have all committed records, but are all offline.
    Restore(Vec<i32>),
    /// These offline brokers may have all committed records. No broker is known to have them.
    TryRestore(Vec<i32>),
    /// Every replica is online again after crashes.
    CompareLogs,
    /// The eligible leaders could not be queried.
    Unknown,
    /// No broker is known to have all committed records. Holds the topic name.
    UncleanElection(String),
}

/// Fetches the ELR of each partition. Drops partitions that have a leader by now. Leaves those that cannot be queried,
/// such as deleted topics, as unknown.
pub async fn fetch_elr(client: &mut Client, leaderless: &mut Vec<UnhealthyPartition>) {
    let names: BTreeSet<String> = leaderless.iter().map(|item| item.topic.clone()).collect();
    let names: Vec<String> = names.into_iter().collect();
    if names.is_empty() {
        return;
    }
    let Ok(topics) = describe::describe_topics(client, &names).await else {
        return;
    };
    let known: BTreeMap<(&str, i32), &PartitionView> = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |item| (topic, item)))
        .map(|(topic, item)| ((topic.name.as_str(), item.partition), item))
        .collect();
    leaderless.retain_mut(|item| match known.get(&(item.topic.as_str(), item.partition)) {
        Some(known) => still_leaderless(item, known),
        None => true,
    });
}

/// Takes all fields from the later response, because a mix of two responses may describe a state that never existed.
fn still_leaderless(item: &mut UnhealthyPartition, known: &PartitionView) -> bool {
    item.in_sync.clone_from(&known.in_sync);
    item.offline.clone_from(&known.offline);
    item.eligible.clone_from(&known.eligible_leaders);
    item.last_leaders.clone_from(&known.last_known_leaders);
    known.leader.is_none()
}

/// Returns one line per remedy.
pub fn next_steps(leaderless: &[UnhealthyPartition]) -> Vec<String> {
    let mut by_remedy: BTreeMap<Remedy, Vec<String>> = BTreeMap::new();
    for item in leaderless {
        let name = format!("{}-{}", item.topic, item.partition);
        by_remedy.entry(remedy_for(item)).or_default().push(name);
    }
    let lines = by_remedy
        .iter()
        .map(|(remedy, names)| format!("{}: {}", format_names(names), describe_remedy(remedy)));
    first_lines(lines, LINES_MAX, " such lines")
}

fn remedy_for(item: &UnhealthyPartition) -> Remedy {
    // If the cluster does not use ELR, the last in-sync replica stays in the ISR.
    let complete = if item.in_sync.is_empty() {
        item.eligible.clone().unwrap_or_default()
    } else {
        item.in_sync.clone()
    };
    let sorted = |mut ids: Vec<i32>| {
        // Sort, so that the same set of brokers gives the same remedy.
        ids.sort_unstable();
        ids
    };
    let (missing, present): (Vec<i32>, Vec<i32>) =
        sorted(complete).iter().partition(|id| item.offline.contains(id));
    if !present.is_empty() {
        return Remedy::Wait(present);
    }
    if !missing.is_empty() {
        return Remedy::Restore(missing);
    }
    let mut offline = sorted(item.replicas.clone());
    offline.retain(|id| item.offline.contains(id));
    if !offline.is_empty() {
        return Remedy::TryRestore(offline);
    }
    if item.eligible.is_none() {
        return Remedy::Unknown;
    }
    if item
        .last_leaders
        .as_ref()
        .is_some_and(|leaders| !leaders.is_empty())
    {
        return Remedy::CompareLogs;
    }
    Remedy::UncleanElection(item.topic.clone())
}

/// Lists the first few names and counts the rest.
pub fn format_names(names: &[String]) -> String {
    join_first(names, LISTED_MAX)
}

fn describe_remedy(remedy: &Remedy) -> String {
    let brokers = |ids: &[i32]| match ids {
        [item] => format!("broker {item}"),
        many => format!("one of brokers {}", format_ids(many)),
    };
    match remedy {
        Remedy::Wait(ids) => format!(
            "{} is eligible to become the leader; check again in a moment",
            brokers(ids)
        ),
        Remedy::Restore(ids) => format!(
            "bring back {} or its log directory, which has all committed records",
            brokers(ids)
        ),
        Remedy::TryRestore(ids) => format!(
            "bring back every offline replica ({}) with its log directory, because it may have committed records \
             that the others lack. If one is permanently lost, `millrace partition recover PARTITION --preview` \
             shows what an unclean election would lose",
            format_ids(ids)
        ),
        Remedy::CompareLogs => {
            "the controller compares the logs of the replicas; check again in a moment".to_owned()
        }
        Remedy::Unknown => "the eligible leaders are unknown; check again in a moment".to_owned(),
        Remedy::UncleanElection(topic) => format!(
            "no broker is known to have all committed records. If a disk was replaced, reinstall the \
             original disk and restart its broker. Then run `millrace partition recover {topic}-N \
             --preview` to see which replica would become the leader and what data is lost; --execute \
             elects it. `millrace config set topic:{topic} unclean.leader.election.enable=true` does the \
             same for every leaderless partition of {topic}: first bring back the brokers that hold the \
             other partitions, and afterwards remove the setting with `--delete \
             unclean.leader.election.enable`"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn orders(partition: i32, offline: &[i32], isr: &[i32], elr: Option<&[i32]>) -> UnhealthyPartition {
        UnhealthyPartition {
            topic: "orders".to_owned(),
            partition,
            replicas: vec![1, 2, 3],
            in_sync: isr.to_vec(),
            min_in_sync: None,
            offline: offline.to_vec(),
            eligible: elr.map(<[i32]>::to_vec),
            last_leaders: None,
        }
    }

    #[test]
    fn remedy_is_to_restore_a_broker_with_all_committed_records() {
        let elr = [
            orders(0, &[1, 2], &[], Some(&[2])),
            orders(1, &[1, 2], &[], Some(&[2])),
        ];
        assert_eq!(
            next_steps(&elr),
            ["orders-0, orders-1: bring back broker 2 or its log directory, which has all committed records"]
        );
        // A cluster that does not use ELR.
        assert_eq!(
            remedy_for(&orders(0, &[1, 2], &[1], None)),
            Remedy::Restore(vec![1])
        );
        assert_eq!(
            remedy_for(&orders(0, &[1], &[], Some(&[1, 2]))),
            Remedy::Wait(vec![2])
        );
    }

    #[test]
    fn every_offline_replica_is_suggested_if_none_is_known_to_be_complete() {
        let mut item = orders(0, &[1, 2], &[], Some(&[]));
        item.last_leaders = Some(vec![3]);
        assert_eq!(remedy_for(&item), Remedy::TryRestore(vec![1, 2]));
        item.offline.clear();
        assert_eq!(remedy_for(&item), Remedy::CompareLogs);
        assert_eq!(
            remedy_for(&orders(0, &[1, 2], &[], None)),
            Remedy::TryRestore(vec![1, 2]),
            "nobody was asked"
        );
    }

    #[test]
    fn broker_order_does_not_split_a_remedy() {
        let complete = [
            orders(0, &[2, 3], &[], Some(&[2, 3])),
            orders(1, &[2, 3], &[], Some(&[3, 2])),
        ];
        assert_eq!(next_steps(&complete).len(), 1, "{:?}", next_steps(&complete));
        let mut candidates = [
            orders(0, &[2, 3], &[], Some(&[])),
            orders(1, &[2, 3], &[], Some(&[])),
        ];
        candidates[1].replicas = vec![1, 3, 2];
        assert_eq!(next_steps(&candidates).len(), 1, "{:?}", next_steps(&candidates));
        assert_eq!(
            remedy_for(&orders(0, &[], &[3, 2], None)),
            Remedy::Wait(vec![2, 3])
        );
    }

    /// An unknown ELR is not an empty ELR. Treating it as empty would suggest a step that loses data.
    #[test]
    fn unclean_election_is_not_suggested_while_the_elr_is_unknown() {
        assert_eq!(remedy_for(&orders(0, &[], &[], None)), Remedy::Unknown);
        let mut item = orders(0, &[], &[], Some(&[]));
        item.last_leaders = Some(vec![]);
        assert_eq!(remedy_for(&item), Remedy::UncleanElection("orders".to_owned()));
    }

    #[test]
    fn partition_that_regained_a_leader_is_dropped() {
        let view = |leader: Option<i32>| PartitionView {
            partition: 0,
            leader,
            leader_epoch: Some(3),
            replicas: vec![1, 2, 3],
            in_sync: vec![2],
            offline: vec![3],
            eligible_leaders: Some(vec![]),
            last_known_leaders: Some(vec![]),
        };
        let mut item = orders(0, &[1], &[], Some(&[2]));
        assert!(!still_leaderless(&mut item, &view(Some(2))));
        assert!(still_leaderless(&mut item, &view(None)));
        assert_eq!((item.in_sync, item.offline), (vec![2], vec![3]), "of one answer");
    }

    /// Covers a disk that was replaced by an empty one: the message must say how to recover.
    #[test]
    fn unclean_election_is_suggested_with_its_data_loss_as_a_last_resort() {
        let mut item = orders(3, &[], &[], Some(&[]));
        item.last_leaders = Some(vec![]);
        let lines = next_steps(&[item]);
        assert_eq!(lines.len(), 1);
        for part in [
            "orders-3: no broker is known",
            "reinstall the original disk",
            "`millrace partition recover orders-N --preview`",
            "is lost",
            "`millrace config set topic:orders unclean.leader.election.enable=true` does the same for \
             every leaderless partition",
            "remove the setting",
        ] {
            assert!(lines[0].contains(part), "{part} in {}", lines[0]);
        }
    }

    #[test]
    fn long_partition_and_topic_lists_are_truncated() {
        let many: Vec<_> = (0..8).map(|at| orders(at, &[1], &[1], None)).collect();
        assert!(
            next_steps(&many)[0].starts_with("orders-0, orders-1, orders-2, orders-3, orders-4 and 3 more: ")
        );
        let topics: Vec<_> = (0..12)
            .map(|at| UnhealthyPartition {
                topic: format!("t{at}"),
                ..orders(0, &[], &[], Some(&[]))
            })
            .collect();
        let lines = next_steps(&topics);
        assert_eq!((lines.len(), lines[10].as_str()), (11, "and 2 more such lines"));
    }
}
