//! Runs random histories of consumers of both protocols, with a failover after every record of the log.

use std::time::Duration;

use coordinator_shard::{BatchLimit, WriteError, WriteOutcome};
use proptest::collection::vec;
use proptest::prelude::*;

use super::consumer_clients::{Client, Kind, assert_single_owners, converge};
use super::consumer_fixture::{compact, shard_with};
use crate::testing::fixture::Fixture;
use crate::testing::images::{partition, partition_created};

const CLIENTS_MAX: usize = 4;
/// The history stays below the session timeout, because a fenced client may consume until it learns of it.
const HISTORY_S_MAX: u64 = 20;

#[derive(Clone, Debug)]
enum Step {
    /// Starts a client, as a static member if it has an instance number.
    Start(Kind, Option<u8>, Vec<&'static str>),
    Close(usize),
    Crash(usize),
    Poll(usize),
    Disconnect(usize),
    /// Commits all writes and polls every client.
    Round,
    Complete(WriteOutcome),
    RunJob,
    AddPartition,
    Wait,
}

fn any_step() -> impl Strategy<Value = Step> {
    let kind = prop::sample::select(vec![
        Kind::Consumer,
        Kind::Consumer,
        Kind::Eager,
        Kind::Cooperative,
    ]);
    let topics = prop::sample::subsequence(vec!["t", "u"], 1..=2);
    let failures = vec![
        WriteOutcome::TimedOut,
        WriteOutcome::Failed(WriteError::NotEnoughReplicas),
    ];
    prop_oneof![
        5 => (kind, prop::option::of(0..2_u8), topics).prop_map(|(kind, instance, topics)| Step::Start(kind, instance, topics)),
        2 => (0..CLIENTS_MAX).prop_map(Step::Close),
        1 => (0..CLIENTS_MAX).prop_map(Step::Crash),
        10 => (0..CLIENTS_MAX).prop_map(Step::Poll),
        1 => (0..CLIENTS_MAX).prop_map(Step::Disconnect),
        20 => Just(Step::Round),
        3 => Just(Step::Complete(WriteOutcome::Committed)),
        2 => prop::sample::select(failures).prop_map(Step::Complete),
        4 => Just(Step::RunJob),
        1 => Just(Step::AddPartition),
        6 => Just(Step::Wait),
    ]
}

struct History {
    fixture: Fixture,
    clients: Vec<Client>,
    elapsed_s: u64,
}

impl History {
    fn apply(&mut self, number: usize, step: Step) {
        let (fixture, clients) = (&mut self.fixture, &mut self.clients);
        match step {
            Step::Start(kind, instance, topics) if clients.len() < CLIENTS_MAX => {
                let mut client = Client::new(&format!("m{number}"), kind);
                client.instance = instance.map(|instance| instance.to_string().as_str().into());
                // A classic group does not rebalance for a static member that returns with other topics (G-12).
                if kind == Kind::Consumer || instance.is_none() {
                    client.topics = topics.into_iter().map(Into::into).collect();
                }
                let same = clients
                    .iter()
                    .position(|other| other.instance.is_some() && other.instance == client.instance);
                if let Some(at) = same {
                    clients.remove(at).close(fixture);
                }
                clients.push(client);
            }
            Step::Close(at) if at < clients.len() => clients.remove(at).close(fixture),
            Step::Crash(at) if at < clients.len() => {
                clients.remove(at);
            }
            Step::Poll(at) if at < clients.len() => clients[at].poll(fixture),
            Step::Disconnect(at) if at < clients.len() => clients[at].disconnect(),
            Step::Round => {
                while !self.fixture.pending.is_empty() {
                    self.commit_write();
                }
                self.clients
                    .iter_mut()
                    .for_each(|client| client.poll(&mut self.fixture));
            }
            Step::Complete(WriteOutcome::Committed) if !fixture.pending.is_empty() => self.commit_write(),
            Step::Complete(outcome) if !fixture.pending.is_empty() => fixture.complete_write(0, outcome),
            Step::RunJob => fixture.run_job(),
            Step::AddPartition => {
                let count = fixture.shard.services.image.topics[&partition(1, 0).topic]
                    .partitions
                    .len();
                fixture.change_image([partition_created(1, count.try_into().unwrap(), &[1])]);
            }
            Step::Wait if self.elapsed_s < HISTORY_S_MAX => {
                self.elapsed_s += 1;
                fixture.advance(1);
            }
            _ => {}
        }
        assert_single_owners(&mut self.fixture, &self.clients);
    }

    /// Commits the oldest write, after trying a failover behind each of its records.
    fn commit_write(&mut self) {
        let mut log = self.fixture.log.clone();
        for record in &self.fixture.pending[0].1 {
            log.push(record.clone());
            let (mut loaded, mut compacted) = (self.fixture.load(&log), self.fixture.load(&compact(&log)));
            assert_eq!(loaded.consumer_group(), compacted.consumer_group());
            let mut clients = self.clients.clone();
            clients.iter_mut().for_each(Client::disconnect);
            if loaded.consumer_group().is_none() {
                clients.iter_mut().for_each(Client::restart_if_unsynced);
            }
            assert_single_owners(&mut loaded, &clients);
            converge(
                if log.len().is_multiple_of(2) {
                    &mut loaded
                } else {
                    &mut compacted
                },
                &mut clients,
            );
        }
        self.fixture.complete_write(0, WriteOutcome::Committed);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(100) })]

    #[test]
    fn every_prefix_of_the_log_loads_with_single_owners_and_converges(
        steps in vec(any_step(), 20..90),
        interval_s in 0..2_u64,
        offload_size_min in 1..14_usize,
        batch_bytes_max in prop::sample::select(vec![1_000, 1_000_000]),
    ) {
        let mut fixture = shard_with(|settings| {
            settings.defaults.assignment_interval = Duration::from_secs(interval_s);
            settings.offload_size_min = offload_size_min;
        });
        fixture.shard.set_batch_limit(BatchLimit::for_log(batch_bytes_max));
        let mut history = History { fixture, clients: Vec::new(), elapsed_s: 0 };

        for (number, step) in steps.into_iter().enumerate() {
            history.apply(number, step);
        }

        converge(&mut history.fixture, &mut history.clients);
    }
}
