//! Tests of a witness with responsive and unresponsive neighbours.

use super::*;
use crate::testing::{at, cluster, fenced};

/// Broker 1, its neighbours, and its urgent reports.
struct Fixture {
    witness: Witness,
    now: Moment,
    /// The failing neighbours. A probe of an unresponsive one stays in flight.
    failing: BTreeMap<i32, FailureKind>,
    in_flight: Vec<Neighbour>,
    urgent: Vec<String>,
}

impl Fixture {
    fn new(image: &Image) -> Self {
        let mut witness = Witness::new(BrokerId(1), Duration::from_secs(9), at(0));
        witness.update_neighbours(image);
        Self {
            witness,
            now: at(0),
            failing: BTreeMap::new(),
            in_flight: Vec::new(),
            urgent: Vec::new(),
        }
    }

    fn step(&mut self, event: Event) {
        for effect in self.witness.step(event, self.now) {
            match effect {
                Effect::Probe(neighbour) => self.in_flight.push(neighbour),
                Effect::Report {
                    witness_reports,
                    is_urgent: true,
                } => {
                    let suspicions = witness_reports
                        .iter()
                        .filter_map(|report| Some((report.broker, report.suspicion?)));
                    let suspicions = suspicions.map(|(id, suspicion)| {
                        format!("{id} {:?} {}", suspicion.kind, suspicion.duration.as_millis())
                    });
                    self.urgent.push(suspicions.collect::<Vec<_>>().join(", "));
                }
                Effect::Report { .. } => {}
            }
        }
    }

    fn run_until(&mut self, ms: u64) -> Vec<String> {
        while let Some(due) = self.witness.next_tick().filter(|due| *due <= at(ms)) {
            self.now = self.now.max(due);
            self.step(Event::Tick);
            for neighbour in std::mem::take(&mut self.in_flight) {
                match self.failing.get(&neighbour.0.0) {
                    None => self.step(Event::ProbeSucceeded(neighbour)),
                    Some(FailureKind::Unresponsive) => self.in_flight.push(neighbour),
                    Some(kind) => self.step(Event::ProbeFailed(neighbour, *kind)),
                }
            }
        }
        std::mem::take(&mut self.urgent)
    }

    fn reported_brokers(&self) -> Vec<i32> {
        self.witness
            .last_reports
            .iter()
            .map(|report| report.broker.0)
            .collect()
    }
}

#[test]
fn two_unfenced_neighbours_on_each_side_are_watched() {
    let mut fixture = Fixture::new(&cluster(9));
    assert!(fixture.run_until(1000).is_empty());
    assert_eq!(fixture.reported_brokers(), [2, 3, 8, 9]);
    fixture.witness.update_neighbours(&fenced(&cluster(9), 2));
    fixture.run_until(2000);
    assert_eq!(fixture.reported_brokers(), [3, 4, 8, 9]);
    assert_eq!(Fixture::new(&cluster(1)).witness.next_tick(), None);
}

#[test]
fn an_unresponsive_neighbour_is_reported_after_a_second_until_it_responds() {
    let mut fixture = Fixture::new(&cluster(3));
    fixture.run_until(100);
    fixture.failing.insert(2, FailureKind::Unresponsive);
    assert_eq!(
        fixture.run_until(1400),
        [
            "2 Unresponsive 1000",
            "2 Unresponsive 1100",
            "2 Unresponsive 1200"
        ]
    );
    fixture.failing.clear();
    assert_eq!(fixture.run_until(5000), ["2 Unresponsive 1300", ""]);
}

#[test]
fn a_closed_port_is_reported_urgently_for_one_session_timeout() {
    let mut fixture = Fixture::new(&cluster(3));
    fixture.run_until(100);
    fixture.failing.insert(3, FailureKind::ClosedPort);
    assert_eq!(fixture.run_until(300), ["3 ClosedPort 0", "3 ClosedPort 100"]);
    assert_eq!(fixture.run_until(60_000).last().unwrap(), "3 ClosedPort 8900");
}

/// The neighbour's address may be wrong, or its port may not be open yet.
#[test]
fn a_neighbour_that_never_responded_is_not_reported() {
    let mut fixture = Fixture::new(&cluster(3));
    fixture.failing = BTreeMap::from([(2, FailureKind::ClosedPort), (3, FailureKind::Unresponsive)]);
    assert!(fixture.run_until(10_000).is_empty());
    assert!(fixture.reported_brokers().is_empty());
}

#[test]
fn a_pause_of_the_witness_does_not_count_against_neighbours() {
    let mut fixture = Fixture::new(&cluster(3));
    fixture.run_until(100);
    fixture.failing.insert(2, FailureKind::Unresponsive);
    fixture.run_until(200);
    fixture.now = at(30_000);
    assert!(fixture.run_until(30_400).is_empty());
    assert_eq!(fixture.run_until(30_800), ["2 Unresponsive 1050"]);
}
