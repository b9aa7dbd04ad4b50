//! Producers whose state expires every few seconds, without any fault, on Millrace and on Apache Kafka.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder};
use harness::orders::{OFFSETS_TOPIC, TXN_STATE_TOPIC};
use harness::raw::Connection;
use harness::{queries, wait};
use wire::ErrorCode;

use super::error_proxy::{self, Response, Responses};
use super::journal::{PARTITIONS, Role};
use super::load::{BUSY_PARTITIONS, HANG_TIMEOUT, Load, three_brokers};
use super::session::Style;
use super::verdict::{self, Verdict};
use super::worker::Client;
use crate::consumer_groups::clusters::start_broker;
use crate::report::at_least;

/// The errors with which a client finds a coordinator that has just started or moved.
const COORDINATOR_ERRORS: [ErrorCode; 3] = [
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
];
/// The returns to the idle partitions after each of three changes.
const RETURNS: u64 = 3;
/// Each return writes to every partition of both topics.
const SUCCESSES_MIN: u64 = 3 * RETURNS * 2 * PARTITIONS as u64;

/// Something that an operator does while all producers are idle.
type Change = fn(&mut Cluster, &[&str]) -> Result<()>;

/// What one client saw on one system.
pub struct Seen {
    verdict: Verdict,
    /// The number of results with each error code, including `NONE`.
    codes: BTreeMap<ErrorCode, u64>,
}

/// Returns what each client saw on Millrace and on Apache Kafka.
pub fn run(clients: &[Client], seed: u64) -> Result<Vec<(Client, [Seen; 2])>> {
    let ours = run_on(three_brokers(), clients, seed)?;
    let theirs = run_on(three_brokers().apache_kafka(), clients, seed)?;
    let both = ours.into_iter().zip(theirs).map(Into::into);
    Ok(clients.iter().copied().zip(both).collect())
}

fn run_on(builder: ClusterBuilder, clients: &[Client], seed: u64) -> Result<Vec<Seen>> {
    let mut cluster = builder
        .set("producer.id.expiration.ms", 4_000)
        .set("producer.id.expiration.check.interval.ms", 500)
        .set("auto.leader.rebalance.enable", false)
        .prepare()?;
    cluster.keep_if_requested();
    let responses = error_proxy::advertise(&cluster)?;
    cluster.start_all()?;
    let load = Load::start(&cluster, clients, seed)?;
    let mut topics: Vec<&str> = load.topics.iter().map(String::as_str).collect();
    topics.extend([OFFSETS_TOPIC, TXN_STATE_TOPIC]);
    load.wait_until_idle();
    let mut counted = Vec::new();
    let changes: [Change; 3] = [|_, _| Ok(()), restart_brokers, elect_preferred_leaders];
    for change in changes {
        change(&mut cluster, &topics)?;
        // This also waits until each new leader has taken over.
        wait_for_expiry(&cluster, &load, 0)?;
        // The clients find the new leaders. KafkaJS survives only the retry of such sends.
        load.set_style(|_| Style::Serial);
        load.wait_for_progress(&Role::PRODUCERS, BUSY_PARTITIONS);
        load.wait_until_idle();
        responses
            .lock()
            .retain(|response| !COORDINATOR_ERRORS.contains(&response.code));
        load.set_style(|_| Style::Pipelined);
        for _ in 0..RETURNS {
            load.write_to(BUSY_PARTITIONS);
            wait_for_expiry(&cluster, &load, BUSY_PARTITIONS)?;
            load.wait_for_progress(&Role::PRODUCERS, PARTITIONS);
        }
        load.wait_until_idle();
        wait_for_expiry(&cluster, &load, 0)?;
        counted.extend(without_redirections(&cluster, &responses)?);
    }
    let verdicts = verdict::finish(load, &cluster.bootstrap())?;
    let seen = verdicts.into_iter().map(|(client, mut verdict)| {
        // KafkaJS reorders sends that are not awaited, on any broker.
        if client == Client::KafkaJs {
            verdict.allow_reordering();
        }
        let mut codes = BTreeMap::new();
        for response in counted
            .iter()
            .filter(|response| response.client_id.starts_with(client.name()))
        {
            *codes.entry(response.code).or_default() += 1;
        }
        Seen { verdict, codes }
    });
    Ok(seen.collect())
}

/// Waits until the partitions from `first` on have no producer state.
fn wait_for_expiry(cluster: &Cluster, load: &Load, first: u32) -> Result<()> {
    for topic in &load.topics {
        for index in first.cast_signed()..PARTITIONS.cast_signed() {
            let mut leader = queries::leader(&cluster.bootstrap(), topic, index)?;
            wait::until(
                &format!("the producers of {topic}-{index} expire"),
                HANG_TIMEOUT,
                || {
                    let state = leader.describe_producers((topic, index))?;
                    ensure!(
                        !state.error_code.is_error() && state.active_producers.is_empty(),
                        "{state:?}"
                    );
                    Ok(())
                },
            )?;
        }
    }
    Ok(())
}

fn restart_brokers(cluster: &mut Cluster, topics: &[&str]) -> Result<()> {
    for id in cluster.brokers() {
        // A JVM reports SIGTERM in its exit status, also after a graceful shutdown.
        cluster.terminate(id)?;
        start_broker(cluster, id, topics)?;
    }
    Ok(())
}

fn elect_preferred_leaders(cluster: &mut Cluster, topics: &[&str]) -> Result<()> {
    let bootstrap = cluster.bootstrap();
    wait::until("every preferred replica leads", HANG_TIMEOUT, || {
        for address in bootstrap.split(',') {
            Connection::open(address)?.elect_all_preferred_leaders()?;
            for topic in topics {
                let partitions = queries::partitions(address, topic)?;
                let moved = partitions
                    .iter()
                    .find(|partition| partition.leader != partition.replicas[0]);
                ensure!(moved.is_none(), "{topic}: {moved:?}");
            }
        }
        Ok(())
    })
}

/// Takes the responses since the last change, except NOT_LEADER_OR_FOLLOWER from a broker that indeed does not lead. How often a
/// client asks such a broker depends on when it refreshes its metadata.
fn without_redirections(cluster: &Cluster, responses: &Responses) -> Result<Vec<Response>> {
    let mut kept = Vec::new();
    let all = std::mem::take(&mut *responses.lock());
    for response in all {
        if let (ErrorCode::NOT_LEADER_OR_FOLLOWER, Some(index)) = (response.code, response.partition) {
            // A producer's client ID is the name of its topic.
            let partitions = queries::partitions(&cluster.bootstrap(), &response.client_id)?;
            let broker = response.broker.0.cast_signed();
            if partitions
                .iter()
                .any(|partition| partition.index == index && partition.leader != broker)
            {
                continue;
            }
        }
        kept.push(response);
    }
    Ok(kept)
}

/// Fails if the client lost anything on Millrace, or saw an error more often than on Apache Kafka.
pub fn check([ours, theirs]: &[Seen; 2]) -> Result<String> {
    let [our_errors, their_errors] = [ours, theirs].map(Seen::errors);
    let summary = format!(
        "errors on Millrace: {our_errors:?}; on Apache Kafka: {their_errors:?}\n{}",
        ours.verdict
    );
    let is_worse = |(kind, count): (&String, &u64)| their_errors.get(kind).unwrap_or(&0) < count;
    ensure!(
        ours.verdict.is_clean() && !our_errors.iter().any(is_worse),
        "{summary}"
    );
    for seen in [ours, theirs] {
        let successes = seen.codes.get(&ErrorCode::NONE).copied().unwrap_or_default();
        at_least("successes passed the proxies", successes, SUCCESSES_MIN)?;
    }
    Ok(summary)
}

impl Seen {
    /// Returns the errors of the producers, in responses and in the application.
    fn errors(&self) -> BTreeMap<String, u64> {
        // This code only says that the markers of the previous transaction are on their way, which depends on the machine's load.
        let is_counted = |code: ErrorCode| code.is_error() && code != ErrorCode::CONCURRENT_TRANSACTIONS;
        let codes = self.codes.iter().filter(|(code, _)| is_counted(**code));
        let mut errors: BTreeMap<_, _> = codes.map(|(code, count)| (format!("{code:?}"), *count)).collect();
        for ((role, kind), count) in &self.verdict.journal.errors {
            if *role != Role::Consumer {
                errors.insert(format!("{} application: {kind}", role.word()), *count);
            }
        }
        errors
    }
}
