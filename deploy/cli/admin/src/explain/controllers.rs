//! Explains the controllers, and adds to other explanations what the controllers know but the metadata does not show.

use cli_client::describe::BrokerView;
use cli_client::quorum_status::{QuorumView, controller_remedy};
use cli_io::terminal::table::pluralize;
use ids::BrokerId;
use metadata::image::Image;
use metadata_history::explain::{Explanation, Finding, Health};

/// The maximum number of brokers whose problems are listed. They usually have the same one.
const LISTED_MAX: usize = 3;

const NO_LEADER: &str = "no controller is active: this is the last committed state, and no broker is fenced and no \
                         leader is elected until a controller is active";

fn finding(text: impl Into<String>) -> Finding {
    let text = text.into();
    Finding { text, origin: None }
}

/// Explains the quorum as a whole.
pub fn explain_quorum(quorum: &QuorumView) -> Explanation {
    let voters = || {
        quorum
            .controllers
            .iter()
            .filter(|controller| controller.id.is_some() && !controller.learns)
    };
    let available = voters().filter(|controller| !controller.is_failed()).count();
    let leader = (quorum.leader).map_or_else(|| "no controller".to_owned(), |id| format!("controller {id}"));
    let text = format!(
        "{leader} is active, with {available} of {} available",
        pluralize(voters().count(), "voter")
    );
    let mut explanation = Explanation {
        health: quorum.leader.map_or(Health::Down, |_| Health::Healthy),
        state: finding(text),
        causes: Vec::new(),
        next_step: quorum.next.clone(),
    };
    add_controller_problems(&mut explanation, quorum);
    let observers = quorum.observers.iter();
    (explanation.causes).extend(
        observers.map(|observer| finding(format!("controller {}: {}", observer.name(), observer.state))),
    );
    explanation
        .causes
        .extend(quorum.restarts.iter().map(|lease| finding(lease.describe())));
    let rejected = quorum.rejected_brokers.iter().take(LISTED_MAX);
    for broker in rejected {
        explanation.health = explanation.health.max(Health::Degraded);
        explanation.causes.push(finding(broker.problem()));
    }
    explanation
}

/// Explains one controller, even if it is unknown.
pub fn explain_controller(quorum: &QuorumView, id: i32) -> Explanation {
    let mut all = quorum.controllers.iter().chain(&quorum.observers);
    let foreign = quorum.foreign.iter().filter(|foreign| foreign.id == id);
    let mut causes: Vec<Finding> = foreign.map(|foreign| finding(foreign.problem())).collect();
    causes.extend(
        quorum
            .restarts
            .iter()
            .filter(|lease| lease.id == id)
            .map(|lease| finding(lease.describe())),
    );
    let Some(controller) = all.find(|controller| controller.id == Some(id)) else {
        let start =
            "start it with controller.quorum.bootstrap.servers; it then replicates the log as an observer";
        let needs_repair = quorum.leader.is_none() || !causes.is_empty();
        return Explanation {
            health: Health::Down,
            state: finding(format!(
                "controller {id} is neither a voter nor an observer of this cluster"
            )),
            causes,
            next_step: match &quorum.next {
                Some(next) if needs_repair => Some(next.clone()),
                _ => Some(start.to_owned()),
            },
        };
    };
    let role = if quorum.leader == Some(id) {
        "the active controller"
    } else if quorum.observers.contains(controller) {
        "an observer"
    } else if controller.learns {
        "a learner"
    } else {
        "a voter"
    };
    causes.extend(controller.problems().into_iter().map(finding));
    let health = if controller.is_failed() {
        Health::Down
    } else if causes.is_empty() {
        Health::Healthy
    } else {
        Health::Degraded
    };
    if let Some((end, lag)) = controller.log_end.zip(controller.lag) {
        let behind = pluralize(lag, "record");
        causes.push(finding(format!(
            "its log ends at offset {end}, {behind} behind the leader"
        )));
    }
    causes.extend((controller.release.iter()).map(|release| finding(format!("it runs release {release}"))));
    let mut explanation = Explanation {
        health,
        state: finding(format!("controller {id} is {role}")),
        causes,
        next_step: controller_remedy(quorum, controller),
    };
    add_missing_leader(&mut explanation, quorum);
    explanation
}

/// Adds that no controller is active, if so. Its remedy replaces any other, because the others need a controller.
pub fn add_missing_leader(explanation: &mut Explanation, quorum: &QuorumView) {
    if quorum.leader.is_none() {
        explanation.causes.insert(0, finding(NO_LEADER));
        explanation.next_step.clone_from(&quorum.next);
        explanation.health = explanation.health.max(Health::Degraded);
    }
}

/// Adds the problems of the individual controllers.
pub fn add_controller_problems(explanation: &mut Explanation, quorum: &QuorumView) {
    for problem in quorum.controller_problems() {
        explanation.causes.push(finding(problem));
        explanation.health = explanation.health.max(Health::Degraded);
    }
    explanation.next_step = explanation.next_step.take().or_else(|| quorum.next.clone());
}

/// Adds the brokers that the controllers reject or that do not follow them: all, or only the given one. The metadata
/// shows such a broker as serving or as fenced, and the remedy for a fenced broker would not help.
pub fn add_broker_problems(
    explanation: &mut Explanation,
    view: &QuorumView,
    probed: &[BrokerView],
    image: &Image,
    only: Option<i32>,
) {
    // Each problem has a broker, a state and a remedy.
    let rejected = view.rejected_brokers.iter().map(|rejected| {
        let state = format!("broker {} is rejected by the controllers", rejected.id);
        (rejected.id, state, rejected.reason.clone())
    });
    let is_accepted = |id: i32| view.rejected_brokers.iter().all(|rejected| rejected.id != id);
    // The metadata already explains a broker that is starting or shutting down.
    let is_active = |id: i32| {
        image
            .brokers
            .get(&BrokerId(id))
            .is_some_and(|broker| broker.is_active())
    };
    let behind = probed
        .iter()
        .filter(|broker| is_accepted(broker.id) && is_active(broker.id));
    let behind = behind.filter_map(|broker| {
        let state = format!(
            "broker {} does not follow the controllers: {}",
            broker.id,
            broker.not_following.as_ref()?
        );
        let remedy = format!(
            "check the log of broker {} and its connection to the controllers",
            broker.id
        );
        Some((broker.id, state, remedy))
    });
    let mut problems = (rejected.chain(behind)).filter(|(id, ..)| only.is_none_or(|only| only == *id));
    let Some((_, state, remedy)) = problems.next() else {
        return;
    };
    explanation.next_step = Some(remedy);
    if only.is_some() {
        let registration = std::mem::replace(&mut explanation.state, finding(state));
        if explanation.health == Health::Down {
            explanation.causes.insert(0, registration);
        }
        explanation.health = Health::Down;
        return;
    }
    let more = problems.by_ref().take(LISTED_MAX - 1).map(|(_, state, _)| state);
    let mut listed: Vec<Finding> = std::iter::once(state).chain(more).map(finding).collect();
    if let rest @ 1.. = problems.count() {
        listed.push(finding(format!(
            "the same applies to {}",
            pluralize(rest, "more broker")
        )));
    }
    explanation.causes.splice(0..0, listed);
    explanation.health = explanation.health.max(Health::Degraded);
}
