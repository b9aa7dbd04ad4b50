//! Describes the cluster, a topic or a partition by the state of its partitions, and a group by its coordinator's.

use ids::{BrokerId, PartitionId};
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::{Image, Partition};
use metadata::internal_topics::InternalTopic;
use metadata_history::events::{Event, EventIndex};
use text::amounts::{format_ids, pluralize};

use super::balancer::add_moves;
use super::explanation::{Explanation, Health};
use crate::code::Code;
use crate::filter::{Filter, Focus};
use crate::finding::{Fact, Finding};
use crate::replicas::{self, numbers};
use crate::rules::{self, parse_name};
use crate::snapshot::{Metadata, Reports, Snapshot};

/// Explains the cluster.
pub fn cluster(snapshot: &Snapshot<'_>, metadata: Metadata<'_>) -> Explanation {
    let mut explanation = Explanation::of(snapshot, &Filter::ALL);
    let brokers = pluralize(metadata.image.brokers.len(), "broker");
    let partitions = count_partitions(metadata.image, &Filter::ALL, &explanation.findings);
    explanation.state = Fact::new(format!("the cluster has {brokers} and {partitions}"));
    add_moves(&mut explanation, snapshot.reports, Focus::Cluster);
    explanation
}

/// Counts the partitions that a filter includes, and those in each unhealthy state. They are called in sync only if none of
/// the findings is a problem.
pub fn count_partitions(image: &Image, filter: &Filter<'_>, findings: &[Finding]) -> String {
    let mut all = 0_usize;
    let mut moving = 0;
    for topic in image.topics.values() {
        for (_, state) in topic
            .partitions
            .iter()
            .filter(|(index, _)| filter.includes(&topic.name, index.0))
        {
            all += 1;
            moving += usize::from(state.is_reassigning());
        }
    }
    let count = |code: Code| -> usize {
        let matching = findings.iter().filter(|finding| finding.code == code);
        matching
            .flat_map(|finding| finding.subject.topics.values())
            .map(Vec::len)
            .sum()
    };
    let counts = [
        (count(Code::PartitionLeaderless), "without a leader"),
        (
            count(Code::PartitionStoreFailing),
            "without a working object store",
        ),
        (count(Code::PartitionUnderMinIsr), "under min.insync.replicas"),
        (count(Code::PartitionUnderReplicated), "under-replicated"),
        (moving, "being reassigned"),
    ];
    let states = counts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, state)| format!("{count} {state}"));
    let states = text::list::join(states, ", ");
    let partitions = pluralize(all, "partition");
    match findings
        .iter()
        .filter(|finding| finding.severity.is_problem())
        .count()
    {
        _ if !states.is_empty() => format!("{partitions}: {states}"),
        0 => format!("{partitions}: all in sync"),
        problems => format!("{partitions}, and {}", pluralize(problems, "problem")),
    }
}

/// Explains a topic, even if it does not exist.
pub fn topic(snapshot: &Snapshot<'_>, metadata: Metadata<'_>, name: &str) -> Explanation {
    let Metadata { image, events } = metadata;
    let filter = Filter::on(Focus::Topic(name, None));
    let mut explanation = Explanation::of(snapshot, &filter);
    let origin = events.last_origin(&Event::Topic(name.to_owned()));
    if image.topic_by_name(name).is_some() {
        let partitions = count_partitions(image, &filter, &explanation.findings);
        explanation.state = Fact::new(format!("topic {name} has {partitions}"));
        explanation
            .facts
            .extend(origin.map(|origin| Fact::since("the topic was created", Some(origin))));
        add_context(&mut explanation, snapshot, image, name, None);
        return explanation;
    }
    explanation.health = Health::Down;
    if let Some(deletion) = origin {
        explanation.state = Fact::since(format!("topic {name} was deleted"), origin);
        explanation.hint = Some(format!(
            "`millrace metadata log /topics/{name} --from {}` shows how the topic was set up; its records are deleted",
            deletion.offset
        ));
    } else {
        let text =
            format!("topic {name} does not exist, and the retained metadata history shows no deletion of it");
        explanation.state = Fact::new(text);
        // That command needs a broker.
        if image.brokers.values().any(|broker| broker.is_active()) {
            explanation.hint = Some("`millrace topic list` lists the existing topics".to_owned());
        }
    }
    explanation
}

/// Explains a partition. Returns `None` if there is no such partition.
pub fn partition(
    snapshot: &Snapshot<'_>,
    metadata: Metadata<'_>,
    topic: &str,
    index: i32,
) -> Option<Explanation> {
    let explanation = Explanation::of(snapshot, &Filter::on(Focus::Topic(topic, Some(index))));
    describe_partition(explanation, snapshot, metadata, topic, index)
}

/// Explains a partition in one line, from the image alone and without looking at any other.
pub fn partition_line(image: &Image, topic: &str, index: i32) -> Option<String> {
    let metadata = Metadata {
        image,
        events: &EventIndex::default(),
    };
    let snapshot = Snapshot {
        reports: &Reports::default(),
        metadata: Some(metadata),
        now_ms: 0,
    };
    let explanation = Explanation {
        findings: rules::unhealthy_partitions(&snapshot, &Filter::on(Focus::Topic(topic, Some(index)))),
        ..Explanation::new(Health::Healthy, Fact::new(""))
    };
    let explanation = describe_partition(explanation, &snapshot, metadata, topic, index)?;
    let facts = [explanation.state.clone()]
        .into_iter()
        .chain(explanation.causes());
    Some(text::list::join(
        facts.map(|fact| fact.text).chain(explanation.next()),
        "; ",
    ))
}

fn describe_partition(
    mut explanation: Explanation,
    snapshot: &Snapshot<'_>,
    metadata: Metadata<'_>,
    topic: &str,
    index: i32,
) -> Option<Explanation> {
    let (id, state) = replicas::lookup(metadata.image, topic, index)?;
    let (status, event) = match explanation.problems() {
        Some(problems) => (format!("has {problems}"), Event::Isr(id)),
        None if state.is_reassigning() => ("is being reassigned".to_owned(), Event::Reassignment(id)),
        None => ("is healthy".to_owned(), Event::Leader(id)),
    };
    let leader = state
        .leader
        .map_or_else(|| "no leader".to_owned(), |leader| format!("leader {leader}"));
    let text = format!(
        "{topic}-{index} {status}; {leader}, ISR {} of {}",
        replicas::list(&state.isr),
        format_ids(&numbers(&state.replicas))
    );
    explanation.state = Fact::since(text, metadata.events.last_origin(&event));
    if let Some(leader) = state.leader {
        add_changes(&mut explanation, snapshot, metadata, id, state);
        add_preferred_leader(&mut explanation, snapshot, metadata, id, leader);
    }
    add_context(&mut explanation, snapshot, metadata.image, topic, Some(index));
    Some(explanation)
}

/// Adds the changes that are under way, and the last unclean election.
fn add_changes(
    explanation: &mut Explanation,
    snapshot: &Snapshot<'_>,
    metadata: Metadata<'_>,
    id: PartitionId,
    state: &Partition,
) {
    if state.is_reassigning() {
        explanation
            .facts
            .extend(replicas::out_of_isr(metadata, id, state));
        let offline = replicas::offline(metadata.image, state);
        explanation.hint = (!offline.is_empty()).then(|| replicas::bring_back(snapshot, &offline));
    }
    let unsynced = Vec::from_iter(state.replicas_to_sync().map(|broker| broker.0));
    if !unsynced.is_empty() {
        let wait = format!(
            "until the replicas {} have fsynced their logs",
            format_ids(&unsynced)
        );
        explanation.facts.push(Fact::new(match state.retained_min_isr {
            Some(retained) => format!("{MIN_ISR_CONFIG} stays {retained} {wait}"),
            None => format!("the old replicas stay {wait}, and {MIN_ISR_CONFIG} others have all records"),
        }));
    }
    if let Some(running) = metadata.image.balancer_moves.get(&id) {
        explanation.facts.push(Fact::new(format!(
            "the balancer is moving the replica on broker {} to {}, {}",
            running.from,
            running.target(),
            running.goal.reason(running.from, running.to)
        )));
    }
    if let origin @ Some(_) = metadata.events.last_origin(&Event::UncleanElection(id)) {
        explanation.facts.push(Fact::with_reason(
            "the partition had an unclean leader election",
            origin,
        ));
    }
}

fn add_preferred_leader(
    explanation: &mut Explanation,
    snapshot: &Snapshot<'_>,
    metadata: Metadata<'_>,
    id: PartitionId,
    leader: BrokerId,
) {
    let image = metadata.image;
    let topic = &image.topics[&id.topic];
    let state = &topic.partitions[&id.index];
    let preferred = state.replicas[0];
    if leader == preferred || state.isr.len() < state.replicas.len() {
        return;
    }
    let text = format!("broker {leader} is the leader instead of the preferred broker {preferred}");
    explanation.facts.push(Fact::with_reason(
        text,
        metadata.events.last_origin(&Event::Leader(id)),
    ));
    explanation.hint = Some(if image.restarts.maintenance.contains(&preferred) {
        format!(
            "broker {preferred} is in maintenance mode; `millrace broker maintenance off {preferred}` ends it"
        )
    } else if let Some(reason) = replicas::unavailability(metadata, state, preferred) {
        // A broker in controlled shutdown may still be in the ISR, but cannot be elected.
        explanation.facts.push(reason);
        replicas::bring_back(snapshot, &[preferred.0])
    } else {
        format!(
            "with auto.leader.rebalance.enable, leadership moves back automatically; `kafka-leader-election --election-type \
             preferred --topic {} --partition {}` moves it now",
            topic.name, id.index
        )
    });
}

/// Adds the topic's mirror and its moves, and removes the elections of other partitions from the controller's reasons.
fn add_context(
    explanation: &mut Explanation,
    snapshot: &Snapshot<'_>,
    image: &Image,
    topic: &str,
    only: Option<i32>,
) {
    if let Some((name, mirror)) = image
        .topic_by_name(topic)
        .and_then(|topic| image.mirrors.owner_of(topic.id))
    {
        explanation.facts.push(Fact::new(format!(
            "it rejects writes until `millrace mirror promote {name}`: mirror {name} copies it from {}, and is {}",
            mirror.settings.bootstrap(),
            mirror.state.name()
        )));
    }
    add_moves(explanation, snapshot.reports, Focus::Topic(topic, only));
    let causes = explanation
        .findings
        .iter_mut()
        .flat_map(|finding| &mut finding.causes);
    for fact in explanation.facts.iter_mut().chain(causes) {
        fact.retain_clauses(|clause| concerns(clause, topic, only));
    }
}

/// The metadata stores a reason as text, in which an election names its partition after "of".
fn concerns(clause: &str, topic: &str, only: Option<i32>) -> bool {
    if clause.starts_with("and ") && clause.ends_with(" more") {
        return false;
    }
    let mut words = clause
        .split(" of ")
        .skip(1)
        .filter_map(|rest| rest.split([' ', ',']).next());
    words
        .find_map(parse_name)
        .is_none_or(|(name, index)| name == topic && only.is_none_or(|only| only == index))
}

/// Explains whether a group has a coordinator, from its partition of the offsets topic. Its members are not in the metadata.
pub fn group(snapshot: &Snapshot<'_>, metadata: Metadata<'_>, name: &str, index: i32) -> Option<Explanation> {
    let (_, state) = replicas::lookup(metadata.image, InternalTopic::Offsets.name(), index)?;
    let mut explanation = Explanation::of(snapshot, &Filter::on(Focus::Group(name, index)));
    let is_read_only = explanation
        .findings
        .iter()
        .any(|finding| Health::from(finding.severity) == Health::ReadOnly);
    explanation.state = Fact::new(match state.leader {
        None => format!("group {name} has no coordinator"),
        Some(leader) if is_read_only => {
            format!("group {name} cannot commit offsets or rebalance at its coordinator, broker {leader}")
        }
        Some(leader) => {
            let state = Fact::new(format!("group {name} is coordinated by broker {leader}"));
            return Some(explanation.with_state(state));
        }
    });
    Some(explanation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_election_concerns_only_the_partition_that_it_names() {
        let clause = "broker 3 becomes leader of orders-1, with log end offset 7";
        assert!(concerns(clause, "orders", None));
        assert!(concerns(clause, "orders", Some(1)));
        assert!(!concerns(clause, "orders", Some(0)));
        assert!(!concerns(clause, "order", None));
        assert!(concerns("leader election requested", "orders", Some(0)));
        assert!(!concerns("and 4 more", "orders", None));
    }
}
