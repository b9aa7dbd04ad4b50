//! Describes the quorum, or one controller.

use text::amounts::pluralize;

use super::explanation::{Explanation, Health};
use crate::filter::{Filter, Focus};
use crate::finding::Fact;
use crate::snapshot::{QuorumView, Snapshot};

/// Explains the quorum as a whole.
pub fn quorum(snapshot: &Snapshot<'_>, quorum: &QuorumView) -> Explanation {
    let mut explanation = Explanation::of(snapshot, &Filter::on(Focus::Controller(None)));
    let available = quorum.voters().filter(|voter| !voter.is_failed()).count();
    let leader = quorum
        .leader
        .map_or_else(|| "no controller".to_owned(), |id| format!("controller {id}"));
    let voters = pluralize(quorum.voters().count(), "voter");
    explanation.state = Fact::new(format!(
        "{leader} is active, with {available} of {voters} available"
    ));
    let observers = quorum.observers.iter();
    explanation.facts.extend(
        observers.map(|observer| Fact::new(format!("controller {}: {}", observer.name(), observer.state))),
    );
    explanation
}

/// Explains one controller, even if it is unknown.
pub fn controller(snapshot: &Snapshot<'_>, quorum: &QuorumView, id: i32) -> Explanation {
    let mut explanation = Explanation::of(snapshot, &Filter::on(Focus::Controller(Some(id))));
    let mut all = quorum.controllers.iter().chain(&quorum.observers);
    let Some(controller) = all.find(|controller| controller.id == Some(id)) else {
        explanation.health = Health::Down;
        explanation.state = Fact::new(format!(
            "controller {id} is neither a voter nor an observer of this cluster"
        ));
        let start =
            "start it with controller.quorum.bootstrap.servers; it then replicates the log as an observer";
        explanation.hint = Some(start.to_owned());
        return explanation;
    };
    let role = if quorum.leader == Some(id) {
        "the active controller"
    } else if quorum.observers.contains(controller) {
        explanation
            .facts
            .push(Fact::new(format!("its state is {}", controller.state)));
        explanation.hint = Some(if controller.is_failed() {
            format!("if controller {id} is still needed, start it, or restore its connection to the leader")
        } else {
            format!("if controller {id} is meant to vote, run `millrace controller add {id}`")
        });
        "an observer"
    } else if controller.learns {
        "a learner"
    } else {
        "a voter"
    };
    if controller.is_failed() {
        explanation.health = Health::Down;
    }
    if let Some((end, lag)) = controller.log_end.zip(controller.lag) {
        let behind = pluralize(lag, "record");
        explanation.facts.push(Fact::new(format!(
            "its log ends at offset {end}, {behind} behind the leader"
        )));
    }
    explanation.facts.extend(
        controller
            .release
            .iter()
            .map(|release| Fact::new(format!("it runs release {release}"))),
    );
    explanation.with_state(Fact::new(format!("controller {id} is {role}")))
}
