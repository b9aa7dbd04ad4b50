//! Explains the balancer, and adds its work to the explanations of other resources.

use cli_client::quorum_status::{BalancerView, MoveView, QuorumView};
use metadata_history::explain::{Explanation, Health};

use super::group::finding;
use super::tiering::Subject;

const LISTED_MAX: usize = 5;

/// Explains what the balancer is doing, what comes next, and which goals it cannot meet.
pub fn explain(quorum: &QuorumView) -> Explanation {
    let Some(balancer) = &quorum.balancer else {
        return Explanation {
            health: Health::Degraded,
            state: finding("no active controller reports a plan of its balancer".to_owned()),
            causes: Vec::new(),
            next_step: Some(
                "run `millrace status` to check that a controller of this release is active".to_owned(),
            ),
        };
    };
    let mut causes = balancer.waits.clone();
    causes.extend(balancer.unmet_goals.iter().map(|unmet| unmet.describe()));
    causes.extend(balancer.moves().map(describe_move));
    Explanation {
        health: balancer
            .problems()
            .next()
            .map_or(Health::Healthy, |_| Health::Degraded),
        state: finding(format!("the balancer is in {}", balancer.summary())),
        causes: causes.into_iter().map(finding).collect(),
        next_step: balancer
            .problems()
            .next()
            .map(|unmet| unmet.next.clone())
            .or_else(|| balancer.advice()),
    }
}

/// Adds the moves that concern the subject. If it is unhealthy, also adds why the balancer does not repair it.
pub fn add_findings(explanation: &mut Explanation, quorum: &QuorumView, subject: &Subject) {
    let Some(balancer) = quorum.balancer.as_ref().filter(|balancer| balancer.is_acting()) else {
        return;
    };
    let concerns = |(state, listed): &(&str, &MoveView)| match subject {
        Subject::Cluster => true,
        Subject::Broker(id) => [listed.from, listed.to].contains(id),
        Subject::Topic(name, None) => listed.topic == *name,
        // The metadata explains a partition's running move.
        Subject::Topic(name, Some(index)) => {
            listed.topic == *name && listed.partition == *index && *state == "next"
        }
    };
    let mut moves = balancer
        .moves()
        .filter(|(state, _)| *state != "advised")
        .filter(concerns);
    explanation
        .causes
        .extend(moves.by_ref().take(LISTED_MAX).map(describe_move).map(finding));
    if moves.next().is_some() {
        explanation
            .causes
            .push(finding("`millrace explain balancer` lists more moves".to_owned()));
    }
    add_obstacles(explanation, balancer, subject);
}

fn add_obstacles(explanation: &mut Explanation, balancer: &BalancerView, subject: &Subject) {
    let is_unhealthy = explanation.health != Health::Healthy;
    if is_unhealthy {
        explanation.causes.extend(
            balancer
                .waits
                .iter()
                .map(|wait| finding(format!("balancer: {wait}"))),
        );
    }
    for unmet in &balancer.unmet_goals {
        let is_urgent = is_unhealthy && unmet.needs_operator;
        let concerning = match subject {
            Subject::Cluster => unmet.needs_operator.then(|| unmet.clone()),
            Subject::Broker(_) => is_urgent.then(|| unmet.clone()),
            Subject::Topic(name, None) => {
                unmet.starting_with(|listed| listed.rsplit_once('-').is_some_and(|(topic, _)| topic == name))
            }
            Subject::Topic(name, Some(index)) => {
                unmet.starting_with(|listed| listed == format!("{name}-{index}"))
            }
        };
        if let Some(unmet) = concerning {
            explanation.causes.push(finding(unmet.describe()));
            if unmet.needs_operator {
                explanation.health = explanation.health.max(Health::Degraded);
                explanation.next_step.get_or_insert(unmet.next);
            }
        } else if is_urgent && unmet.has_unlisted_partitions() {
            explanation.causes.push(finding(format!(
                "the balancer cannot meet its {} goal for {} partitions; see `millrace explain balancer`",
                unmet.goal, unmet.partitions
            )));
        }
    }
}

fn describe_move((state, listed): (&str, &MoveView)) -> String {
    format!(
        "{state} move of the balancer: {}, {}, {}",
        listed.name(),
        listed.change(),
        listed.reason
    )
}

#[cfg(test)]
mod tests {
    use cli_client::quorum_status::UnmetGoalView;

    use super::*;

    fn causes_of(topic: &str, index: i32) -> Vec<String> {
        let balancer = BalancerView {
            mode: "repair".to_owned(),
            waits: Vec::new(),
            running: Vec::new(),
            next: Vec::new(),
            planned_moves: 0,
            bytes_left: 0,
            unmet_goals: vec![UnmetGoalView {
                goal: "repair".to_owned(),
                partition: Some("orders-0".to_owned()),
                partitions: 2,
                listed_partitions: vec!["orders-0".to_owned(), "refunds-3".to_owned()],
                cause: "cause".to_owned(),
                next: "step".to_owned(),
                needs_operator: true,
            }],
        };
        let mut explanation = Explanation {
            health: Health::Degraded,
            state: finding(String::new()),
            causes: Vec::new(),
            next_step: None,
        };
        add_obstacles(
            &mut explanation,
            &balancer,
            &Subject::Topic(topic.to_owned(), Some(index)),
        );
        explanation.causes.into_iter().map(|cause| cause.text).collect()
    }

    #[test]
    fn a_partition_gets_only_the_unmet_goals_that_apply_to_it() {
        assert!(causes_of("invoices", 0).is_empty());
        assert_eq!(
            causes_of("refunds", 3),
            ["the balancer cannot meet its repair goal for refunds-3 and 1 more: cause; step"]
        );
    }
}
