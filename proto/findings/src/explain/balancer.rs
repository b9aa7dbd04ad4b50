//! Describes the balancer, and adds its work to the explanations of other resources.

use super::explanation::{Explanation, Health};
use crate::code::Code;
use crate::filter::{Filter, Focus};
use crate::finding::{Fact, Reach};
use crate::rules::{self, parse_name};
use crate::snapshot::{BalancerView, MoveView, Reports, Snapshot};

const LISTED_MAX: usize = 5;

/// Explains what the balancer is doing, what comes next, and which goals it cannot meet.
pub fn balancer(snapshot: &Snapshot<'_>) -> Explanation {
    let mut findings = rules::current(snapshot, &Filter::ALL);
    findings.retain(|finding| finding.code == Code::BalancerBlocked || finding.reach == Reach::Everything);
    let Some(balancer) = snapshot.reports.balancer() else {
        let state = Fact::new("no active controller reports a plan of its balancer");
        return Explanation {
            hint: Some(
                "run `millrace status` to check that a controller of this release is active".to_owned(),
            ),
            findings,
            ..Explanation::new(Health::Degraded, state)
        };
    };
    let goals = balancer
        .unmet_goals
        .iter()
        .filter(|unmet| !unmet.needs_operator)
        .map(|unmet| unmet.describe());
    let facts = balancer
        .waits
        .iter()
        .cloned()
        .chain(goals)
        .chain(balancer.moves().map(describe_move));
    Explanation {
        health: if findings.is_empty() {
            Health::Healthy
        } else {
            Health::Degraded
        },
        state: Fact::new(format!("the balancer is in {}", balancer.summary())),
        facts: facts.map(Fact::new).collect(),
        hint: balancer.advice(),
        findings,
    }
}

/// Adds the moves that concern a resource. If that is unhealthy, also adds why the balancer does not repair it.
pub(super) fn add_moves(explanation: &mut Explanation, reports: &Reports, focus: Focus<'_>) {
    let Some(balancer) = reports.balancer().filter(|balancer| balancer.is_acting()) else {
        return;
    };
    let concerns = |(state, listed): &(&str, &MoveView)| match focus {
        _ if *state == "advised" => false,
        Focus::Broker(id) => [listed.from, listed.to].contains(&id),
        // The metadata explains a partition's running move.
        Focus::Topic(_, Some(_)) if *state != "next" => false,
        _ => Filter::on(focus).includes(&listed.topic, listed.partition),
    };
    let mut moves = balancer.moves().filter(concerns);
    let mut lines = Vec::from_iter(moves.by_ref().take(LISTED_MAX).map(describe_move));
    if moves.next().is_some() {
        lines.push("`millrace explain balancer` lists more moves".to_owned());
    }
    let is_unhealthy = explanation.health != Health::Healthy;
    if is_unhealthy {
        lines.extend(balancer.waits.iter().map(|wait| format!("balancer: {wait}")));
    }
    if let Focus::Topic(..) = focus {
        lines.extend(unmet_goals(balancer, &Filter::on(focus), is_unhealthy));
    }
    explanation.facts.extend(lines.into_iter().map(Fact::new));
}

/// Returns the unmet goals of a topic that are no finding of it.
fn unmet_goals(balancer: &BalancerView, filter: &Filter<'_>, is_unhealthy: bool) -> Vec<String> {
    let is_included =
        |name: &str| parse_name(name).is_some_and(|(topic, index)| filter.includes(topic, index));
    let mut lines = Vec::new();
    for unmet in &balancer.unmet_goals {
        match unmet.starting_with(is_included) {
            Some(own) if !unmet.needs_operator => lines.push(own.describe()),
            None if is_unhealthy && unmet.needs_operator && unmet.has_unlisted_partitions() => {
                lines.push(format!(
                    "the balancer cannot meet its {} goal for {} partitions; see `millrace explain balancer`",
                    unmet.goal, unmet.partitions
                ))
            }
            _ => {}
        }
    }
    lines
}

fn describe_move((state, listed): (&str, &MoveView)) -> String {
    format!(
        "{state} move of the balancer: {}, {}, {}",
        listed.name(),
        listed.change(),
        listed.reason
    )
}
