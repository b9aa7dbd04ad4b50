//! Clusters with a schema registry, an HTTP client for it, and the scenarios that also run in its suite.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder, NodeId, broker, ports};
use harness::{queries, wait};
use serde_json::{Value, json};

use crate::mirrors;

/// The time for a cluster to reach a state.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A cluster whose brokers serve a schema registry.
pub struct RegistryCluster {
    pub cluster: Cluster,
    /// The registry's address at each broker.
    pub addresses: BTreeMap<NodeId, String>,
}

/// An HTTP connection that stays open.
pub struct RegistryConnection<S = TcpStream> {
    stream: BufReader<S>,
    /// Further header lines, each with its line ending.
    pub headers: String,
}

impl RegistryCluster {
    /// Starts a cluster whose registry has the security of this listener.
    pub fn start(builder: ClusterBuilder, listener: &str) -> Result<RegistryCluster> {
        let mut cluster = builder.prepare()?;
        let replicas = cluster.brokers().len().min(3).to_string();
        let mut addresses = BTreeMap::new();
        for id in cluster.brokers() {
            let address = format!("127.0.0.1:{}", ports::free()?);
            let keys = [
                ("schema.registry.listener", &*format!("{listener}://{address}")),
                ("offsets.topic.replication.factor", &replicas),
            ];
            cluster.configure(id, &keys)?;
            addresses.insert(id, address);
        }
        cluster.start_all()?;
        Ok(RegistryCluster { cluster, addresses })
    }

    /// Starts a plaintext cluster.
    pub fn with_brokers(count: u32) -> Result<RegistryCluster> {
        RegistryCluster::start(Cluster::builder().brokers(count), "PLAINTEXT")
    }

    /// Connects to a broker's registry.
    pub fn connect(&self, id: NodeId) -> Result<RegistryConnection> {
        wait::until("the registry listens", TIMEOUT, || {
            RegistryConnection::open(&self.addresses[&id])
        })
    }

    /// Runs `millrace`, and returns its output.
    pub fn millrace(&self, line: &str) -> Result<String> {
        millrace(&self.cluster.bootstrap(), line)
    }

    /// Returns the leader of `_schemas`.
    pub fn leader(&self) -> Result<NodeId> {
        let address = queries::leader_address(&self.cluster.bootstrap(), "_schemas", 0)?;
        let mut brokers = self.cluster.brokers().into_iter();
        brokers
            .find(|id| self.cluster.address(*id).is_ok_and(|other| other == address))
            .context("the leader is a broker")
    }
}

impl RegistryConnection {
    /// Connects.
    pub fn open(address: &str) -> Result<RegistryConnection> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        Ok(RegistryConnection {
            stream: BufReader::new(stream),
            headers: "Content-Type: application/json\r\n".to_owned(),
        })
    }

    /// Puts a layer such as TLS on a new connection.
    pub fn wrap<S: Read>(self, layer: impl FnOnce(TcpStream) -> S) -> RegistryConnection<S> {
        RegistryConnection {
            stream: BufReader::new(layer(self.stream.into_inner())),
            headers: self.headers,
        }
    }
}

impl<S: Read + Write> RegistryConnection<S> {
    /// Sends a request whose method and target are `line`, and returns the status and the body.
    pub fn send(&mut self, line: &str, body: &Value) -> Result<(u16, Value)> {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let request = format!(
            "{line} HTTP/1.1\r\nHost: registry\r\n{}Content-Length: {}\r\n\r\n{body}",
            self.headers,
            body.len()
        );
        self.stream.get_mut().write_all(request.as_bytes())?;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            ensure!(self.stream.read_line(&mut head)? > 0, "the connection was closed");
        }
        let length = head
            .lines()
            .find_map(|header| header.strip_prefix("content-length: "))
            .context("a length")?;
        let mut response = vec![0; length.parse()?];
        self.stream.read_exact(&mut response)?;
        Ok((
            head.split(' ').nth(1).context("a status")?.parse()?,
            serde_json::from_slice(&response)?,
        ))
    }

    /// Like [`Self::send`], for a request that must succeed.
    pub fn call(&mut self, line: &str, body: &Value) -> Result<Value> {
        let (status, response) = self.send(line, body)?;
        ensure!(status == 200, "{line}: {response}");
        Ok(response)
    }

    /// Sends a GET request that must succeed.
    pub fn get(&mut self, target: &str) -> Result<Value> {
        self.call(&format!("GET {target}"), &Value::Null)
    }

    /// Registers [`record_schema`] under a subject, and returns its ID.
    pub fn register(&mut self, subject: &str, name: &str) -> Result<i64> {
        let response = self.call(
            &format!("POST /subjects/{subject}/versions"),
            &json!({ "schema": record_schema(name) }),
        )?;
        response["id"].as_i64().context("an ID")
    }
}

/// Returns an Avro record with this name, as the registry prints it.
pub fn record_schema(name: &str) -> String {
    format!(r#"{{"type":"record","name":"{name}","fields":[{{"name":"id","type":"long"}}]}}"#)
}

/// Has clients register schemas through all brokers while the leader is killed. Returns the number of acknowledged schemas, each
/// of which has kept one ID of its own.
pub fn register_through_failovers(builder: ClusterBuilder, clients: usize, kills: usize) -> Result<usize> {
    let mut registry = RegistryCluster::start(builder.brokers(3), "PLAINTEXT")?;
    let addresses = &Vec::from_iter(registry.addresses.values().cloned());
    let is_done = &AtomicBool::new(false);
    let progress = &AtomicUsize::new(0);
    let acknowledged: Result<Vec<_>> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..clients)
            .map(|client| scope.spawn(move || register_until_done(client, addresses, is_done, progress)))
            .collect();
        let killed = (0..=kills).try_for_each(|round| {
            let goal = progress.load(Ordering::Relaxed) + 3 * clients;
            wait::until_equal("registrations succeed", TIMEOUT, true, || {
                Ok(goal <= progress.load(Ordering::Relaxed))
            })?;
            queries::wait_for_full_isr(&registry.cluster.bootstrap(), "_schemas", TIMEOUT)?;
            if round < kills {
                let leader = wait::until("_schemas has a leader", TIMEOUT, || registry.leader())?;
                registry.cluster.kill(leader)?;
                registry.cluster.start_all()?;
            }
            Ok(())
        });
        is_done.store(true, Ordering::Relaxed);
        killed.map(|()| {
            Vec::from_iter(
                threads
                    .into_iter()
                    .map(|thread| thread.join().expect("a client must not panic")),
            )
        })
    });
    let mut names = BTreeMap::new();
    let mut ids = BTreeMap::new();
    for (name, id) in acknowledged?.into_iter().collect::<Result<Vec<_>>>()?.concat() {
        ensure!(
            *names.entry(id).or_insert_with(|| name.clone()) == name,
            "the ID {id} was given out twice"
        );
        ensure!(*ids.entry(name.clone()).or_insert(id) == id, "{name} got two IDs");
    }
    for broker in registry.cluster.brokers() {
        let mut connection = registry.connect(broker)?;
        for (id, name) in &names {
            ensure!(
                connection.get(&format!("/schemas/ids/{id}"))?["schema"] == record_schema(name),
                "{name} lost its ID {id}"
            );
        }
    }
    Ok(names.len())
}

/// Two clients share each schema, so that they race for its ID. Each reads its write back at the next broker.
fn register_until_done(
    client: usize,
    addresses: &[String],
    is_done: &AtomicBool,
    progress: &AtomicUsize,
) -> Result<Vec<(String, i64)>> {
    let mut acknowledged = Vec::new();
    for attempt in (client..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
        let connect = |turn: usize| RegistryConnection::open(&addresses[turn % addresses.len()]);
        let name = format!("R{}_{}", client / 2, acknowledged.len());
        let Ok(id) = connect(attempt)
            .and_then(|mut connection| connection.register(&format!("{client}-{name}"), &name))
        else {
            continue;
        };
        let read_back = connect(attempt + 1)
            .and_then(|mut connection| connection.send(&format!("GET /schemas/ids/{id}"), &Value::Null));
        ensure!(
            !matches!(read_back, Ok((404, _))),
            "another broker denies the acknowledged ID {id}"
        );
        acknowledged.push((name, id));
        progress.fetch_add(1, Ordering::Relaxed);
    }
    Ok(acknowledged)
}

/// Mirrors `_schemas` to a standby, and checks that it has the same IDs before and after its promotion.
pub fn promote_standby(brokers: u32, schemas: i64) -> Result<()> {
    let source = RegistryCluster::with_brokers(brokers)?;
    let standby = RegistryCluster::with_brokers(brokers)?;
    let mut at_source = source.connect(broker(1))?;
    for index in 1..schemas {
        at_source.register(&format!("s{index}"), &format!("R{index}"))?;
    }
    standby.millrace(&format!(
        "mirror create dr --source {} --topic _schemas",
        source.cluster.bootstrap()
    ))?;
    ensure!(at_source.register("removed", "Removed")? == schemas);
    at_source.call("DELETE /subjects/removed", &Value::Null)?;
    at_source.call("DELETE /subjects/removed?permanent=true", &Value::Null)?;
    at_source.call("PUT /config", &json!({ "compatibility": "FULL" }))?;
    let expected = source.millrace("schema export")?;
    let is_copied = || {
        wait::until_equal(
            "the standby has the same schemas",
            TIMEOUT,
            expected.clone(),
            || standby.millrace("schema export"),
        )
    };

    is_copied()?;
    mirrors::fixture::wait_until_caught_up(&standby.cluster.bootstrap(), "dr")?;
    let mut at_standby = standby.connect(broker(brokers))?;
    ensure!(at_standby.get("/schemas/ids/1")? == at_source.get("/schemas/ids/1")?);
    ensure!(
        at_standby.register("s1", "R1")? == 1,
        "a serializer finds its schema on the standby"
    );
    let refusal = at_standby
        .register("new", "New")
        .err()
        .context("the standby is read-only")?
        .to_string();
    ensure!(refusal.contains("mirror promote"), "{refusal}");

    let promoted = standby.millrace("mirror promote dr")?;
    ensure!(!promoted.contains("schema.registry.protected"), "{promoted}");

    is_copied()?;
    let id = wait::until("the promoted registry takes a schema", TIMEOUT, || {
        at_standby.register("new", "New")
    })?;
    ensure!(id == schemas + 1, "the new schema has the ID {id}");
    ensure!(
        standby.millrace("topic delete _schemas").is_err(),
        "the promoted topic is protected"
    );
    Ok(())
}
