//! Broker shutdowns and restarts in a cluster: BC-001, BC-002, BC-006, BC-008 to BC-010, BC-012, BC-013.
#![cfg(feature = "ci")]

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::error_codes::expect;
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::tools::kcat;
#[cfg(feature = "librdkafka")]
use harness::tools::verified_load::{self, PARTITIONS, VerifiedLoad};
use harness::{TIMEOUT, http_probe, needs, queries, wait};

/// BC-002. The old session would outlast the test.
#[test]
fn broker_rejoins_before_its_old_session_expires() {
    let long = Cluster::builder().set("broker.session.timeout.ms", 600_000);
    quick_restart(&mut long.brokers(2).start().unwrap(), broker(1), TIMEOUT).unwrap();
}

/// The timeout for a broker to rejoin after a graceful shutdown.
pub const RESTART_TIMEOUT: Duration = Duration::from_secs(5);

fn other_broker(cluster: &Cluster, than: NodeId) -> Result<String> {
    let other = cluster
        .brokers()
        .into_iter()
        .find(|id| *id != than)
        .context("a second broker")?;
    cluster.address(other)
}

fn expect_listed(address: &str, id: NodeId) -> Result<()> {
    let known = queries::brokers(address)?;
    ensure!(known.contains(&id.0.cast_signed()), "it lists {known:?}");
    Ok(())
}

/// Sends SIGTERM and restarts immediately. Returns the time until another broker lists the broker again.
fn timed_restart(cluster: &mut Cluster, id: NodeId, timeout: Duration) -> Result<Duration> {
    let other_address = other_broker(cluster, id)?;
    cluster.terminate(id)?;
    let started = Instant::now();
    cluster.start(id)?;
    wait::until(&format!("broker {id} is back"), timeout, || {
        expect_listed(&other_address, id)
    })?;
    Ok(started.elapsed())
}

/// BC-002: a broker can rejoin immediately after a graceful shutdown, but a second live process with its id cannot
/// join.
pub fn quick_restart(cluster: &mut Cluster, id: NodeId, timeout: Duration) -> Result<String> {
    let elapsed = timed_restart(cluster, id, timeout)?;
    let other_address = other_broker(cluster, id)?;
    let own = cluster.address(id)?;
    let mut duplicate = cluster.start_duplicate(id)?;
    let until = Instant::now() + Duration::from_secs(4);
    while Instant::now() < until {
        let brokers = Connection::open(&other_address)?.metadata(Some(&[]))?.brokers;
        let listed = brokers.iter().find(|(known, _)| *known == id.0.cast_signed());
        ensure!(
            listed.is_some_and(|(_, address)| *address == own),
            "with a twin it is listed as {listed:?}"
        );
        wait::sleep(Duration::from_millis(50));
    }
    let end = duplicate
        .exit_status()
        .map_or("was kept out".to_owned(), |status| format!("ended: {status}"));
    Ok(format!("back after {} ms; its twin {end}", elapsed.as_millis()))
}

/// BC-009: a broker is unfenced within `timeout` although the metadata log keeps growing.
pub fn busy_metadata(cluster: &mut Cluster, id: NodeId, timeout: Duration) -> Result<String> {
    let other_address = other_broker(cluster, id)?;
    let (stop, created) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
    let (ended, counted) = (Arc::clone(&stop), Arc::clone(&created));
    let writer = std::thread::spawn(move || -> Result<()> {
        let mut connection = Connection::open(&other_address)?;
        while !ended.load(Ordering::Relaxed) {
            let name = format!("bc-009-{}", counted.load(Ordering::Relaxed));
            let response = connection.create_topics(&[NewTopic::new(&name, 1, 1)])?;
            ensure!(response[0].1 == code::NONE, "create {name}: {response:?}");
            counted.fetch_add(1, Ordering::Relaxed);
            wait::sleep(Duration::from_millis(100));
        }
        Ok(())
    });
    let elapsed = timed_restart(cluster, id, timeout);
    stop.store(true, Ordering::Relaxed);
    writer
        .join()
        .map_err(|_| anyhow::anyhow!("the writer panicked"))??;
    let (elapsed, created) = (elapsed?, created.load(Ordering::Relaxed));
    ensure!(created > 0, "nothing was written meanwhile");
    Ok(format!(
        "back after {} ms while {created} topics were created",
        elapsed.as_millis()
    ))
}

/// BC-013: a broker that has just started never returns incomplete metadata. Performs `rounds` rolling restarts.
pub fn metadata_complete_at_startup(cluster: &mut Cluster, rounds: usize) -> Result<String> {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("bc-013", 3, 3))?;
    let all = cluster.brokers();
    let mut responses = 0;
    for id in all.iter().cycle().take(rounds * all.len()).copied() {
        let address = cluster.address(id)?;
        cluster.terminate(id)?;
        cluster.start(id)?;
        let started = Instant::now();
        let mut complete = false;
        while !complete {
            ensure!(
                started.elapsed() < Duration::from_secs(30),
                "broker {id} does not know itself"
            );
            let Ok(mut connection) = Connection::open(&address) else {
                wait::sleep(Duration::from_millis(5));
                continue;
            };
            while !complete && started.elapsed() < Duration::from_secs(30) {
                let Ok(response) = connection.metadata(None) else {
                    break;
                };
                responses += 1;
                ensure!(
                    response.brokers.len() + 1 >= all.len(),
                    "broker {id} lists {:?}",
                    response.brokers
                );
                let topic = response.topics.iter().find(|topic| topic.name == "bc-013");
                let Some(topic) = topic else {
                    bail!("broker {id} does not show the topic")
                };
                ensure!(
                    topic.error == code::NONE,
                    "broker {id} shows the topic with error {}",
                    topic.error
                );
                ensure!(
                    topic.partitions.len() == 3,
                    "broker {id} shows {} partitions",
                    topic.partitions.len()
                );
                complete = response.brokers.len() == all.len();
                wait::sleep(Duration::from_millis(5));
            }
        }
        queries::wait_for_full_isr(&cluster.bootstrap(), "bc-013", Duration::from_secs(30))?;
    }
    Ok(format!(
        "{responses} answers over {} restarts, none short",
        rounds * all.len()
    ))
}

/// The minimum number of changes that counts as a flood.
const FLOOD_MIN: usize = 100;
const ROLLS_MAX: u32 = 10;

/// BC-008: brokers keep sending heartbeats while they apply a flood of metadata. Restarts every broker in turn without
/// pausing while configs change constantly. Sessions are short, so that a late heartbeat shows.
#[test]
fn heartbeats_continue_under_a_metadata_flood() -> Result<()> {
    let cluster = &mut Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("broker.heartbeat.interval.ms", 500)
        .set("broker.session.timeout.ms", 3_000)
        .start()?;
    let name = "bc-008";
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(name, 300, 3))?;
    let stop = Arc::new(AtomicBool::new(false));
    let addresses = cluster.brokers().into_iter().map(|id| cluster.address(id));
    let changes = Arc::new(AtomicUsize::new(0));
    let addresses = addresses.collect::<Result<_>>()?;
    let writer = flood(addresses, name, Arc::clone(&stop), Arc::clone(&changes));
    let rolled = roll_until(cluster, || changes.load(Ordering::Relaxed) >= FLOOD_MIN);
    stop.store(true, Ordering::Relaxed);
    writer
        .join()
        .map_err(|_| anyhow::anyhow!("the writer panicked"))??;
    rolled?;
    queries::wait_for_full_isr(&cluster.bootstrap(), name, ROLL_TIMEOUT)?;
    Ok(())
}

/// The timeout for a restarted broker to become ready.
const ROLL_TIMEOUT: Duration = Duration::from_secs(60);

/// Keeps changing a topic config through any available broker, and counts the changes in `changes`.
fn flood(
    addresses: Vec<String>,
    topic: &'static str,
    stop: Arc<AtomicBool>,
    changes: Arc<AtomicUsize>,
) -> JoinHandle<Result<()>> {
    std::thread::spawn(move || {
        while !stop.load(Ordering::Relaxed) {
            for address in &addresses {
                // Skip a broker that is down or shutting down.
                let Ok(mut connection) = Connection::open(address) else {
                    continue;
                };
                while !stop.load(Ordering::Relaxed) {
                    let value = (100_000 + changes.load(Ordering::Relaxed)).to_string();
                    let set = [("retention.ms", ConfigOp::Set(&value))];
                    if connection.alter_config(resource::TOPIC, topic, &set).is_err() {
                        break;
                    }
                    changes.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
        Ok(())
    })
}

/// Repeats rolling restarts until `enough` returns true.
fn roll_until(cluster: &mut Cluster, enough: impl Fn() -> bool) -> Result<()> {
    for _ in 0..ROLLS_MAX {
        rolling_restart(cluster)?;
        if enough() {
            return Ok(());
        }
    }
    anyhow::bail!("{ROLLS_MAX} rolls, and too little happened meanwhile")
}

fn rolling_restart(cluster: &mut Cluster) -> Result<()> {
    for id in cluster.brokers() {
        cluster.terminate(id)?;
        cluster.start(id)?;
        let metrics_address = cluster.metrics_address(id)?;
        wait::until("it is ready", ROLL_TIMEOUT, || {
            http_probe::ready(&metrics_address)
        })?;
        for other in cluster.brokers() {
            let scrape = cluster.scrape(other)?;
            let fenced = http_probe::value(&scrape, "millrace_broker_fenced_total")?;
            ensure!(
                fenced.abs() < 0.5,
                "broker {other} was fenced while {id} was restarted"
            );
        }
    }
    Ok(())
}

/// BC-012: a broker that holds the only replica of a partition still shuts down, and no other broker becomes its leader
/// meanwhile.
#[test]
fn the_only_replica_leaves_and_comes_back_with_everything() -> Result<()> {
    let cluster = &mut Cluster::builder().controllers(3).brokers(3).start()?;
    let id = broker(2);
    let (alone, shared) = ("bc-012-alone", "bc-012-shared");
    let (bootstrap, me) = (cluster.bootstrap(), id.0.cast_signed());
    queries::create_topic(&bootstrap, NewTopic::new(alone, 1, 1).assigned(&[(0, &[me])]))?;
    queries::create_topic(&bootstrap, NewTopic::new(shared, 6, 3))?;
    let mut leader = queries::leader(&bootstrap, alone, 0)?;
    let records = vec![&b"the only copy"[..]; 1_000];
    let actual = leader.produce(alone, 0, -1, &Batch::new(&records).bytes())?;
    expect("the records", actual.error, &[code::NONE])?;

    let other_address = other_broker(cluster, id)?;
    let started = Instant::now();
    let status = cluster.terminate(id)?;
    let elapsed = started.elapsed();
    ensure!(status.success(), "{status} after {elapsed:?}");
    ensure!(
        !cluster
            .log(id)?
            .contains("stopping without a controlled shutdown"),
        "the shutdown was not approved"
    );
    let left = Connection::open(&other_address)?.metadata(Some(&[alone, shared]))?;
    for topic in &left.topics {
        for partition in &topic.partitions {
            if topic.name == alone {
                expect("without a leader", partition.error, &[code::LEADER_NOT_AVAILABLE])?;
                ensure!(partition.leader == -1, "led by {}", partition.leader);
                let nobody_else = partition.isr.iter().all(|other| *other == me);
                ensure!(nobody_else, "in sync: {:?}", partition.isr);
            } else {
                let led = partition.leader >= 0 && partition.leader != me;
                ensure!(led && !partition.isr.contains(&me), "{partition:?}");
            }
        }
    }
    cluster.start(id)?;
    cluster.wait_until_serving()?;
    let mut leader = queries::leader(&bootstrap, alone, 0)?;
    let led_by = queries::partitions(&bootstrap, alone)?[0].leader;
    ensure!(led_by == me, "led by {led_by}");
    let (error, _, end) = leader.list_offset(alone, 0, -1)?;
    ensure!(
        (error, end) == (code::NONE, 1_000),
        "error {error}, {end} records"
    );
    Ok(())
}

/// BC-010: leaders restart after a graceful shutdown or a kill and regain leadership. Followers must have the same
/// producer state as leaders, or an idempotent producer fails.
#[cfg(feature = "librdkafka")]
pub fn leadership_returns(cluster: Cluster) -> Result<String> {
    let mut load = VerifiedLoad::start(cluster, Duration::from_secs(1))?;
    let all = load.cluster.brokers();
    let rounds = all
        .iter()
        .chain(&all)
        .copied()
        .zip([true, false].into_iter().cycle());
    let mut elected = 0;
    for (id, graceful) in rounds {
        load.inject(|load| {
            if graceful {
                load.cluster.terminate(id)?;
            } else {
                load.cluster.kill(id)?;
            }
            load.wait_for_acks(1_000)?;
            load.cluster.start(id)
        })?;
        load.wait_until_healthy()?;
        let mut connection = Connection::open(&load.cluster.address(id)?)?;
        for partition in 0..PARTITIONS {
            let actual = connection.elect_leader(PREFERRED, verified_load::TOPIC, partition)?;
            expect("an election", actual, &[code::NONE, code::ELECTION_NOT_NEEDED])?;
            elected += usize::from(actual == code::NONE);
        }
        load.wait_for_acks(1_000)?;
    }
    ensure!(elected > 0, "no leadership came back");
    let verdict = load.finish()?;
    ensure!(verdict.is_valid(), "{verdict}");
    Ok(format!("{verdict}; {elected} leaderships came back"))
}

const PREFERRED: i8 = 0;

/// BC-001: with heartbeats every ten minutes, a controlled shutdown must wait neither for the broker's own next
/// heartbeat nor for those in which other brokers report their metadata offset.
#[test]
fn a_shutdown_waits_for_no_periodic_heartbeat() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("broker.heartbeat.interval.ms", 600_000)
        .set("broker.session.timeout.ms", 1_800_000)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 30, 3)).unwrap();
    let left = cluster.address(broker(2)).unwrap();

    cluster.send_sigterm(broker(1)).unwrap();
    wait::until("others lead", TIMEOUT, || {
        let partitions = queries::partitions(&left, "orders")?;
        let led = partitions.iter().find(|p| p.leader < 0 || p.leader == 1);
        anyhow::ensure!(led.is_none(), "{led:?}");
        Ok(())
    })
    .unwrap();
    let status = cluster.wait_for_exit(broker(1)).unwrap();

    assert!(status.success(), "{status}");
    for partition in queries::partitions(&left, "orders").unwrap() {
        assert!(!partition.isr.contains(&1), "{partition:?}");
    }
    let log = cluster.log(broker(1)).unwrap();
    assert!(
        log.contains("waiting for the controller to approve the controlled shutdown"),
        "{log}"
    );
    assert!(!log.contains("stopping without a controlled shutdown"), "{log}");
    assert!(log.contains("closing the logs"), "{log}");
}

#[test]
fn a_first_group_can_start_while_one_of_three_brokers_is_shut_down() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("offsets.topic.num.partitions", 3)
        .set("offsets.topic.replication.factor", 3)
        .start()
        .unwrap();
    let bootstrap = cluster.address(broker(1)).unwrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 6, 3)).unwrap();
    cluster.terminate(broker(3)).unwrap();

    wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&bootstrap, "readers")
    })
    .unwrap();

    cluster.start_all().unwrap();
    queries::wait_for_full_isr(&bootstrap, "__consumer_offsets", TIMEOUT).unwrap();
    let partitions = queries::partitions(&bootstrap, "__consumer_offsets").unwrap();
    assert!(
        partitions.iter().all(|partition| partition.isr.len() == 3),
        "{partitions:?}"
    );
}

#[test]
fn bc_009_a_broker_is_unfenced_while_the_metadata_log_grows() {
    let mut cluster = Cluster::builder().brokers(2).start().unwrap();
    busy_metadata(&mut cluster, broker(2), TIMEOUT).unwrap();
}

#[test]
fn bc_013_a_broker_that_has_just_started_returns_complete_metadata() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    metadata_complete_at_startup(&mut cluster, 1).unwrap();
}

/// BC-006: the liveness probe must pass from process start, long before the broker serves.
#[test]
fn a_broker_that_comes_back_is_alive_before_it_is_ready() {
    needs!(Kcat);
    let mut cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 20, 1)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"one\ntwo\n").unwrap();
    let metrics_address = cluster.metrics_address(broker(1)).unwrap();
    http_probe::ready(&metrics_address).unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start(broker(1)).unwrap();
    let alive = wait::until("it is alive", TIMEOUT, || {
        http_probe::get(&metrics_address, "/livez")
    })
    .unwrap();
    assert_eq!(alive.status, 200);
    let mut obstacles = Vec::new();
    wait::until("it is ready", TIMEOUT, || {
        assert_eq!(http_probe::get(&metrics_address, "/livez")?.status, 200);
        let response = http_probe::get(&metrics_address, "/readyz")?;
        if response.status != 200 {
            obstacles.push(response.body.clone());
        }
        anyhow::ensure!(response.status == 200, "{}", response.body);
        Ok(())
    })
    .unwrap();

    assert!(
        obstacles.iter().all(|reason| reason.starts_with("starting: ")),
        "{obstacles:?}"
    );
    let log = cluster.log(broker(1)).unwrap();
    assert!(log.contains("recovering logs"), "{log}");
    let scrape = http_probe::scrape(&metrics_address).unwrap().body;
    let left = http_probe::value(&scrape, "kafka_log_logmanager_remaininglogstorecover").unwrap();
    assert!(left.abs() < 0.5, "{left} logs are left");
    let read = kcat::consume(&bootstrap, "orders", 0, 2).unwrap();
    assert_eq!(String::from_utf8(read).unwrap(), "one\ntwo\n");
}

/// BC-087: the directory of a deleted topic must not block a new topic of the same name.
#[test]
fn topic_recreated_while_a_broker_was_down_gets_its_replica_there() {
    needs!(Kcat);
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 3)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"old\n").unwrap();
    let status = cluster.terminate(broker(3)).unwrap();
    assert!(status.success(), "{status}");

    let up = format!(
        "{},{}",
        cluster.address(broker(1)).unwrap(),
        cluster.address(broker(2)).unwrap()
    );
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    connection.delete_topics(&["orders"]).unwrap();
    let new_topic = NewTopic::new("orders", 1, 3).assigned(&[(0, &[1, 2, 3])]);
    wait::until("the topic is created again", TIMEOUT, || {
        let responses = connection.create_topics(std::slice::from_ref(&new_topic))?;
        anyhow::ensure!(responses[0].1 == 0, "{responses:?}");
        Ok(())
    })
    .unwrap();
    let lines: String = (0..10).map(|n| format!("new {n}\n")).collect();
    kcat::produce(&up, "orders", "none", lines.as_bytes()).unwrap();

    cluster.start(broker(3)).unwrap();
    cluster.wait_until_serving().unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    let kept = strays(&cluster);
    assert_eq!(kept.len(), 1, "what the old topic held is set aside: {kept:?}");
    let read = kcat::consume(&bootstrap, "orders", 0, 10).unwrap();
    assert_eq!(String::from_utf8(read).unwrap(), lines);

    cluster.terminate(broker(3)).unwrap();
    cluster.start(broker(3)).unwrap();
    cluster.wait_until_serving().unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    assert_eq!(
        strays(&cluster),
        kept,
        "a second start deletes and sets aside nothing"
    );
}

#[test]
#[cfg(feature = "librdkafka")]
fn producers_continue_when_leadership_returns() {
    let cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("auto.leader.rebalance.enable", false)
        .start()
        .unwrap();
    leadership_returns(cluster).unwrap();
}

fn strays(cluster: &Cluster) -> Vec<String> {
    let entries = fs::read_dir(cluster.data_dir(broker(3)).unwrap()).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.ends_with("-stray")).collect()
}
