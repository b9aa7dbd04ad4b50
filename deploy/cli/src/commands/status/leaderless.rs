//! Partitions without a leader: who has what is committed, and what gives them a leader again.

use std::collections::{BTreeMap, BTreeSet};

use super::partitions::UnhealthyPartition;
use crate::cluster::client::Client;
use crate::cluster::describe::{self, PartitionView};
use crate::terminal::table::format_ids;

/// How many partitions a line names, and how many lines there are at most.
const LISTED_MAX: usize = 5;
const LINES_MAX: usize = 10;

/// What gives a partition a leader again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Remedy {
    /// One of these may lead and is there.
    Wait(Vec<i32>),
    /// Each of these has all that is committed, and all of them are away.
    Restore(Vec<i32>),
    /// These are away and may have it; nobody is known to have it.
    TryRestore(Vec<i32>),
    /// Who has it could not be asked.
    Unknown,
    /// Nobody is known to have it, in this topic.
    UncleanElection(String),
}

/// Asks who may lead. A partition that has a leader by now is in no trouble any more; what cannot be asked, as of a topic
/// that is gone by now, stays unknown.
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

/// Takes the later answer as a whole: what two answers say together may never have been so.
fn still_leaderless(item: &mut UnhealthyPartition, known: &PartitionView) -> bool {
    item.in_sync.clone_from(&known.in_sync);
    item.offline.clone_from(&known.offline);
    item.eligible.clone_from(&known.eligible_leaders);
    item.last_leaders.clone_from(&known.last_known_leaders);
    known.leader.is_none()
}

/// What to do, one line for each kind of trouble.
pub fn next_steps(leaderless: &[UnhealthyPartition]) -> Vec<String> {
    let mut by_remedy: BTreeMap<Remedy, Vec<String>> = BTreeMap::new();
    for item in leaderless {
        let name = format!("{}-{}", item.topic, item.partition);
        by_remedy.entry(remedy_for(item)).or_default().push(name);
    }
    let remedies = by_remedy.iter().take(LINES_MAX);
    let mut lines: Vec<String> = remedies
        .map(|(remedy, names)| format!("{}: {}", format_names(names), describe_remedy(remedy)))
        .collect();
    let rest = by_remedy.len().saturating_sub(LINES_MAX);
    lines.extend((0 < rest).then(|| format!("and {rest} more such lines")));
    lines
}

fn remedy_for(item: &UnhealthyPartition) -> Remedy {
    let offline = |ids: &[i32]| -> Vec<i32> {
        let offline = ids.iter().filter(|id| item.offline.contains(id));
        offline.copied().collect()
    };
    // Without eligible replicas in the cluster the last in-sync one stays in the set.
    let complete = match item.in_sync.is_empty() {
        true => item.eligible.clone().unwrap_or_default(),
        false => item.in_sync.clone(),
    };
    let sorted = |mut ids: Vec<i32>| {
        // The same brokers in another order are the same step.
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
    let candidates = sorted(offline(item.last_leaders.as_ref().unwrap_or(&item.replicas)));
    match (candidates.is_empty(), &item.eligible) {
        (false, _) => Remedy::TryRestore(candidates),
        (true, Some(_)) => Remedy::UncleanElection(item.topic.clone()),
        (true, None) => Remedy::Unknown,
    }
}

fn format_names(names: &[String]) -> String {
    let rest = names.len().saturating_sub(LISTED_MAX);
    let displayed = names[..names.len() - rest].join(", ");
    match rest {
        0 => displayed,
        _ => format!("{displayed} and {rest} more"),
    }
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
            "bring back {} or its log directory, which may have the committed records",
            brokers(ids)
        ),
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
        // As in a cluster without eligible replicas.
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
    fn last_leader_is_suggested_if_no_replica_is_known_to_be_complete() {
        let mut item = orders(0, &[1, 2], &[], Some(&[]));
        item.last_leaders = Some(vec![1]);
        assert_eq!(remedy_for(&item), Remedy::TryRestore(vec![1]));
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

    /// What could not be asked is not known to be nobody: that would be told with a way to lose data.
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

    /// An empty disk had taken the place of the one with the data. That one was put back, and nothing said what to do.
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
