//! A witness among brokers that answer, or do not.

use super::*;
use crate::testing::{at, cluster, fenced};

/// Broker 1, its neighbours, and what it has said at once.
struct Scene {
    witness: Witness,
    now: Moment,
    /// Who does not answer; with silence, the question stays open.
    away: BTreeMap<i32, FailureKind>,
    open: Vec<Neighbour>,
    urgent: Vec<String>,
}

impl Scene {
    fn of(image: &Image) -> Self {
        let mut witness = Witness::new(BrokerId(1), Duration::from_secs(9), at(0));
        witness.watch(image);
        Self {
            witness,
            now: at(0),
            away: BTreeMap::new(),
            open: Vec::new(),
            urgent: Vec::new(),
        }
    }

    fn step(&mut self, event: Event) {
        for effect in self.witness.step(event, self.now) {
            match effect {
                Effect::Ask(neighbour) => self.open.push(neighbour),
                Effect::Testify {
                    testimony,
                    is_urgent: true,
                } => {
                    let doubts = testimony.iter().filter_map(|it| Some((it.broker, it.suspicion?)));
                    let doubts =
                        doubts.map(|(id, it)| format!("{id} {:?} {}", it.kind, it.duration.as_millis()));
                    self.urgent.push(doubts.collect::<Vec<_>>().join(", "));
                }
                Effect::Testify { .. } => {}
            }
        }
    }

    fn until(&mut self, ms: u64) -> Vec<String> {
        while let Some(due) = self.witness.next_tick().filter(|due| *due <= at(ms)) {
            self.now = self.now.max(due);
            self.step(Event::Tick);
            for neighbour in std::mem::take(&mut self.open) {
                match self.away.get(&neighbour.0.0) {
                    None => self.step(Event::Answered(neighbour)),
                    Some(FailureKind::Unresponsive) => self.open.push(neighbour),
                    Some(sign) => self.step(Event::Unanswered(neighbour, *sign)),
                }
            }
        }
        std::mem::take(&mut self.urgent)
    }

    fn known(&self) -> Vec<i32> {
        self.witness.told.iter().map(|it| it.broker.0).collect()
    }
}

#[test]
fn two_on_either_side_are_watched_and_none_that_is_fenced() {
    let mut scene = Scene::of(&cluster(9));
    assert!(scene.until(1000).is_empty());
    assert_eq!(scene.known(), [2, 3, 8, 9]);
    scene.witness.watch(&fenced(&cluster(9), 2));
    scene.until(2000);
    assert_eq!(scene.known(), [3, 4, 8, 9]);
    assert_eq!(Scene::of(&cluster(1)).witness.next_tick(), None);
}

#[test]
fn a_silence_is_told_after_a_second_then_often_and_taken_back_at_once() {
    let mut scene = Scene::of(&cluster(3));
    scene.until(100);
    scene.away.insert(2, FailureKind::Unresponsive);
    assert_eq!(
        scene.until(1400),
        ["2 Silence 1000", "2 Silence 1100", "2 Silence 1200"]
    );
    scene.away.clear();
    assert_eq!(scene.until(5000), ["2 Silence 1300", ""]);
}

#[test]
fn a_closed_port_is_told_at_once_and_in_no_hurry_after_a_session_timeout() {
    let mut scene = Scene::of(&cluster(3));
    scene.until(100);
    scene.away.insert(3, FailureKind::ClosedPort);
    assert_eq!(scene.until(300), ["3 ClosedPort 0", "3 ClosedPort 100"]);
    assert_eq!(scene.until(60_000).last().unwrap(), "3 ClosedPort 8900");
}

/// Its address may be wrong, or its port not open yet.
#[test]
fn nothing_is_said_of_one_that_never_answered() {
    let mut scene = Scene::of(&cluster(3));
    scene.away = BTreeMap::from([(2, FailureKind::ClosedPort), (3, FailureKind::Unresponsive)]);
    assert!(scene.until(10_000).is_empty());
    assert!(scene.known().is_empty());
}

#[test]
fn who_stood_still_himself_holds_it_against_nobody() {
    let mut scene = Scene::of(&cluster(3));
    scene.until(100);
    scene.away.insert(2, FailureKind::Unresponsive);
    scene.until(200);
    scene.now = at(30_000);
    assert!(scene.until(30_400).is_empty());
    assert_eq!(scene.until(30_800), ["2 Silence 1050"]);
}
