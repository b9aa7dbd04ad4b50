//! Adds the mirror of a topic to an explanation, and the problems of mirrors. Only the brokers know most of them.

use cli_client::describe::{BrokerView, MirrorProblem};
use metadata::image::Image;
use metadata_history::explain::{Explanation, Health};

use super::group::finding;
use super::tiering::Subject;

const LISTED_MAX: usize = 5;

/// Adds what concerns the subject.
pub fn add_findings(explanation: &mut Explanation, probed: &[BrokerView], image: &Image, subject: &Subject) {
    let mut owner = None;
    if let Subject::Topic(name, _) = subject {
        let Some((name, mirror)) = image
            .topic_by_name(name)
            .and_then(|topic| image.mirrors.owner_of(topic.id))
        else {
            return;
        };
        let state = mirror.state.name();
        let source = mirror.settings.bootstrap();
        let text = format!(
            "it rejects writes until `millrace mirror promote {name}`: mirror {name} copies it from {source}, and is {state}"
        );
        explanation.causes.push(finding(text));
        owner = Some(name);
    }
    let concerns = |broker: i32, problem: &MirrorProblem| match subject {
        Subject::Cluster => true,
        Subject::Broker(id) => *id == broker,
        Subject::Topic(name, only) => {
            owner == Some(&problem.mirror)
                && problem
                    .partition
                    .as_ref()
                    .is_none_or(|(topic, index)| topic == name && only.is_none_or(|only| only == *index))
        }
    };
    let all = probed.iter().flat_map(|broker| {
        broker
            .mirror_problems
            .iter()
            .filter(|problem| concerns(broker.id, problem))
    });
    let mut problems: Vec<_> = all.collect();
    problems.sort_by_key(|problem| (problem.partition.is_none(), &problem.partition, &problem.cause));
    problems.dedup();
    let Some(first) = problems.first() else { return };
    if explanation.health == Health::Healthy {
        explanation.state.text += ", but a mirror has a problem";
        explanation.health = Health::Degraded;
    }
    explanation.next_step.get_or_insert_with(|| first.next.clone());
    for problem in problems.iter().take(LISTED_MAX) {
        explanation.causes.push(finding(problem.describe()));
    }
}
