//! Measures what one load costs three new brokers with TLS, three replicas and default settings.
#![cfg(feature = "nightly")]

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::clients::millrace_command;
use harness::cluster::Cluster;
use harness::process::Process;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{queries, wait};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::monitoring::cluster_metrics::scrape_all;

const WARM_UP: Duration = Duration::from_secs(3);
const WINDOW: Duration = Duration::from_secs(6);
const TIMEOUT: Duration = Duration::from_secs(120);
const PARTITIONS_PER_TOPIC: i32 = 1_000;
/// A frame with ApiVersions version 0, and no client ID.
const API_VERSIONS: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];

/// A load.
pub struct Load {
    /// The options of `millrace bench`, or nothing for a cluster at rest.
    pub bench: &'static str,
    pub has_consumer: bool,
    /// Further partitions, each with one record.
    pub partitions: i32,
    /// Further connections, each of which has sent one request.
    pub connections: usize,
}

impl Load {
    /// A cluster at rest.
    pub const IDLE: Self = Self::writing("");

    /// Returns a load with only a producer.
    pub const fn writing(bench: &'static str) -> Self {
        Self {
            bench,
            has_consumer: false,
            partitions: 0,
            connections: 0,
        }
    }

    /// Adds a consumer that keeps up.
    pub const fn with_consumer(self) -> Self {
        Self {
            has_consumer: true,
            ..self
        }
    }
}

/// A load's traffic per second, and its cost, for all brokers together.
#[derive(Clone, Copy, Default)]
pub struct Usage {
    pub bytes_in: f64,
    pub bytes_out: f64,
    pub produce_requests: f64,
    pub fetch_requests: f64,
    pub replicas: f64,
    pub connections: f64,
    /// In cores.
    pub cpu: f64,
    /// Resident bytes.
    pub memory: f64,
}

/// Runs a load.
pub fn measure(load: &Load) -> Result<Usage> {
    let cluster = Cluster::builder().brokers(3).tls().production_timers().start()?;
    for index in 0..load.partitions / PARTITIONS_PER_TOPIC {
        create_idle_topic(&cluster, &format!("idle-{index}"))?;
    }
    let _connections = connect(&cluster, load.connections)?;
    let mut bench = start_bench(&cluster, load)?;
    wait::sleep(WARM_UP);
    let before = totals(&cluster)?;
    let started = Instant::now();
    wait::sleep(WINDOW);
    let after = totals(&cluster)?;
    let seconds = started.elapsed().as_secs_f64();
    if let Some(bench) = &mut bench {
        ensure!(bench.wait_for_exit(TIMEOUT)?.success(), "the benchmark failed");
    }
    let rate = |total: fn(&Usage) -> f64| (total(&after) - total(&before)) / seconds;
    Ok(Usage {
        bytes_in: rate(|usage| usage.bytes_in),
        bytes_out: rate(|usage| usage.bytes_out),
        produce_requests: rate(|usage| usage.produce_requests),
        fetch_requests: rate(|usage| usage.fetch_requests),
        replicas: f64::from(3 * load.partitions),
        connections: load.connections as f64,
        cpu: rate(|usage| usage.cpu),
        memory: after.memory,
    })
}

/// Returns the counters since the brokers started.
fn totals(cluster: &Cluster) -> Result<Usage> {
    let scrape = scrape_all(cluster, &cluster.brokers())?;
    let sum = |series: &str| -> f64 {
        let values = scrape
            .lines()
            .filter_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        values.filter_map(|value| value.parse::<f64>().ok()).sum()
    };
    let mut usage = Usage {
        bytes_in: sum("kafka_server_brokertopicmetrics_bytesin_total"),
        bytes_out: sum("kafka_server_brokertopicmetrics_bytesout_total"),
        produce_requests: sum(r#"kafka_network_requestmetrics_totaltimems_count{request="Produce"}"#),
        fetch_requests: sum(r#"kafka_network_requestmetrics_totaltimems_count{request="FetchConsumer"}"#),
        ..Usage::default()
    };
    for id in cluster.brokers() {
        let stats = cluster.process_stats(id)?;
        usage.cpu += stats.cpu.as_secs_f64();
        usage.memory += stats.resident_bytes as f64;
    }
    Ok(usage)
}

fn start_bench(cluster: &Cluster, load: &Load) -> Result<Option<Process>> {
    if load.bench.is_empty() {
        return Ok(None);
    }
    let tls = cluster.tls_config();
    let settings = cluster.dir().join("bench.properties");
    std::fs::write(&settings, tls.properties())?;
    let seconds = (WARM_UP + WINDOW).as_secs() + 1;
    let line = format!("bench -r 3 --warm-up 0 --seconds {seconds} {}", load.bench);
    let mut command = millrace_command(&tls.bootstrap, &line)?;
    command.arg("--command-config").arg(settings);
    if !load.has_consumer {
        command.arg("--write-only");
    }
    Process::start(command, &cluster.dir().join("bench.log")).map(Some)
}

fn create_idle_topic(cluster: &Cluster, name: &str) -> Result<()> {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(name, PARTITIONS_PER_TOPIC, 3))?;
    let batch = Batch::new(&[b"x"]).bytes();
    let parts: Vec<_> = (0..PARTITIONS_PER_TOPIC)
        .map(|index| (name, index, &batch[..]))
        .collect();
    wait::until_equal("a record in every partition", TIMEOUT, parts.len(), || {
        let mut written = 0;
        for id in cluster.brokers() {
            let results = Connection::open(&cluster.address(id)?)?.produce_many(-1, &parts)?;
            written += results.iter().filter(|result| result.error == code::NONE).count();
        }
        Ok(written)
    })
}

fn connect(cluster: &Cluster, count: usize) -> Result<Vec<StreamOwned<ClientConnection, TcpStream>>> {
    host::raise_fd_limit()?;
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(
        cluster.dir().join("truststore.pem"),
    )?)?;
    let config = ClientConfig::builder_with_provider(tls::crypto_provider().into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let config = Arc::new(config);
    let addresses = cluster.listener_addresses("SSL");
    let mut streams = Vec::new();
    for address in addresses.split(',').cycle().take(count) {
        let tls = ClientConnection::new(Arc::clone(&config), "127.0.0.1".try_into()?)?;
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        let mut stream = StreamOwned::new(tls, socket);
        stream.write_all(&API_VERSIONS)?;
        stream.read_exact(&mut [0; 4])?;
        streams.push(stream);
    }
    Ok(streams)
}
