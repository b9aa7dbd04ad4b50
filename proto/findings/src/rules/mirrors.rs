//! The rule for mirrors that do not follow their source.

use std::collections::BTreeMap;

use metadata::mirror::StopCause;
use text::shell::shell_operand;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::snapshot::{MirrorProblem, Snapshot};
use crate::step::{Cost, Step};

/// Returns true if a partition has stopped because its topic was recreated at the source.
pub fn is_recreation(cause: &str) -> bool {
    cause == StopCause::Recreated.to_string()
}

/// Returns the steps for a partition whose source has lost records that the mirror has copied. Both ways on are final.
pub fn diverged_steps(mirror: &str, topic: &str, cause: &str) -> Vec<Step> {
    let topic = shell_operand(topic);
    let copy = if is_recreation(cause) {
        format!("millrace topic delete {topic}")
    } else {
        format!("millrace mirror recopy {mirror} --execute")
    };
    vec![
        Step::new(
            Cost::None,
            format!(
                "save the records that only the mirror has: write the output of `millrace consume --from-beginning \
                 --exit-at-end --json {topic}` to a file"
            ),
        ),
        Step::giving_up(
            format!("then `{copy}` copies it again"),
            "the records that only the mirror has",
        ),
        Step::giving_up(
            format!("to switch to this cluster instead, run `millrace mirror promote {mirror} --force`"),
            "the mirror of all its topics, and the records that it has not copied",
        ),
    ]
}

/// Finds the mirrors that have a problem. A lost source affects every partition, so each mirror gets one finding.
pub(super) fn problems(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let mut by_mirror: BTreeMap<&str, Vec<(i32, &MirrorProblem)>> = BTreeMap::new();
    for broker in snapshot.reports.brokers() {
        for problem in &broker.mirror_problems {
            if problem
                .partition
                .as_ref()
                .is_none_or(|(topic, index)| filter.includes(topic, *index))
            {
                by_mirror
                    .entry(&problem.mirror)
                    .or_default()
                    .push((broker.id, problem));
            }
        }
    }
    by_mirror
        .into_values()
        .map(|problems| one_mirror(snapshot, problems))
        .collect()
}

fn one_mirror(snapshot: &Snapshot<'_>, mut problems: Vec<(i32, &MirrorProblem)>) -> Finding {
    problems.sort_by_key(|(_, problem)| (problem.partition.is_none(), &problem.partition));
    let (_, first) = problems[0];
    let partition = first
        .partition
        .as_ref()
        .map(|(topic, index)| format!("{topic}-{index}: "));
    let summary = format!(
        "mirror {}: {}{}",
        first.mirror,
        partition.unwrap_or_default(),
        first.cause
    );
    let mut finding = Finding::new(Code::MirrorFailing, summary);
    finding.next.clone_from(&first.steps);
    for (broker, problem) in &problems {
        let partition = problem
            .partition
            .as_ref()
            .map(|(topic, index)| (topic.as_str(), *index));
        finding = finding.broker(*broker).partitions(partition);
    }
    if let Some(image) = snapshot.image()
        && problems.iter().any(|(_, problem)| problem.partition.is_none())
    {
        let is_copied = |id| {
            image
                .mirrors
                .owner_of(id)
                .is_some_and(|(name, _)| *name == first.mirror)
        };
        let copied = image.topics.values().filter(|topic| is_copied(topic.id));
        finding
            .subject
            .topics
            .extend(copied.map(|topic| (topic.name.clone(), Vec::new())));
    }
    finding
}
