//! Malformed frames (BC-075, BC-149, BC-150), and idle or greedy connections (BC-153).
#![cfg(feature = "ci")]

use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::error_codes::expect;
use harness::raw::bytes::{Reader, Writer};
use harness::raw::requests::api_versions;
use harness::raw::{Connection, RawResponse, code};
use harness::{queries, wait};

use crate::topics::admin;

/// The allowed growth of a broker's memory under malformed frames.
const GROWTH_BYTES_MAX: u64 = 16 << 20;

/// Builds a request frame with header version 1 and no client id.
fn frame(api: i16, version: i16, body: &[u8]) -> Vec<u8> {
    let mut request = Writer::new();
    request.i16(api).i16(version).i32(1).i16(-1).raw(body);
    let mut framed = Writer::new();
    framed.sized_bytes(request.bytes());
    framed.bytes().to_vec()
}

fn response_to(address: &str, bytes: &[u8]) -> Result<RawResponse> {
    let mut connection = Connection::open(address)?;
    connection.send_bytes(bytes)?;
    connection.receive()
}

/// BC-075: ApiVersions with a future version or an invalid client name, and unknown API keys and versions.
pub fn future_versions(cluster: &Cluster) -> Result<String> {
    let address = cluster.address(cluster.brokers()[0])?;
    let mut connection = Connection::open(&address)?;
    connection.send_bytes(&frame(18, 99, b"\0unknown"))?;
    let RawResponse::Frame(future) = connection.receive()? else {
        bail!("ApiVersions v99 got no response")
    };
    let (error, keys) = api_versions(&future[4..])?;
    expect("ApiVersions v99", error, &[code::UNSUPPORTED_VERSION])?;
    ensure!(
        keys.iter().any(|(key, low, high)| *key == 18 && low <= high),
        "it does not list key 18: {keys:?}"
    );
    // Version 3 has tagged fields in the header, and its body starts with two compact strings, here empty.
    connection.send_bytes(&frame(18, 3, b"\0\x01\x01\0"))?;
    let RawResponse::Frame(unnamed) = connection.receive()? else {
        bail!("an empty client name got no response")
    };
    expect(
        "an empty client name",
        Reader::new(&unnamed[4..]).i16()?,
        &[code::INVALID_REQUEST],
    )?;
    let again = Connection::open(&address)?.api_versions()?;
    expect("ApiVersions v0", again.0, &[code::NONE])?;
    for (what, bytes) in [
        ("Metadata v99", frame(3, 99, b"")),
        ("API key 9999", frame(9999, 0, b"")),
    ] {
        let actual = response_to(&address, &bytes)?;
        ensure!(
            actual == RawResponse::Closed,
            "{what}: {actual:?} instead of a closed connection"
        );
    }
    queries::brokers(&address)?;
    Ok(format!(
        "v0 answer with {} keys and error 35; unknown ones closed",
        keys.len()
    ))
}

/// BC-149: an 18-byte request that declares 54 million topics.
pub fn huge_counts(cluster: &Cluster) -> Result<String> {
    let id = cluster.brokers()[0];
    let address = cluster.address(id)?;
    let request_many = |connection: &mut Connection| -> Result<RawResponse> {
        connection.send_bytes(b"\0\0\0\x0e\0\x03\0\0\0\0\0\x01\xff\xff\x03\x3c\x0c\0")?;
        connection.receive()
    };
    request_many(&mut Connection::open(&address)?)?;
    let before = cluster.process_stats(id)?.resident_bytes;
    let mut closed = 0;
    for _ in 0..1000 {
        match request_many(&mut Connection::open(&address)?)? {
            RawResponse::Closed => closed += 1,
            RawResponse::Frame(_) => {}
            other => bail!("{other:?}"),
        }
    }
    let grown = cluster.process_stats(id)?.resident_bytes.saturating_sub(before);
    ensure!(grown < GROWTH_BYTES_MAX, "memory grew by {} MiB", grown >> 20);
    queries::brokers(&address)?;
    Ok(format!("{closed} of 1000 closed, memory +{} KiB", grown >> 10))
}

/// Sends absurd array, string and byte lengths to many APIs: the maximum, −2, one too many. Each frame must get a
/// response or a closed connection, without memory growth.
pub fn absurd_lengths(cluster: &Cluster) -> Result<String> {
    let id = cluster.brokers()[0];
    let address = cluster.address(id)?;
    let (_, keys) = Connection::open(&address)?.api_versions()?;
    let before = cluster.process_stats(id)?.resident_bytes;
    let mut frames = 0;
    for (api, low, high) in keys {
        for version in low..=high {
            for body in absurd_bodies() {
                let mut connection = Connection::open(&address)?;
                connection.set_timeout(Duration::from_millis(300))?;
                connection.send_bytes(&frame(api, version, &body))?;
                // Some bodies are valid requests that block. Only liveness and memory use matter here.
                connection.receive()?;
                frames += 1;
            }
        }
    }
    let grown = cluster.process_stats(id)?.resident_bytes.saturating_sub(before);
    ensure!(
        grown < GROWTH_BYTES_MAX,
        "memory grew by {} MiB over {frames} frames",
        grown >> 20
    );
    queries::brokers(&address)?;
    Ok(format!("{frames} frames, memory +{} KiB", grown >> 10))
}

fn absurd_bodies() -> Vec<Vec<u8>> {
    let large = 0x7fff_ffff_i32.to_be_bytes();
    let mut bodies = vec![Vec::new(), large.to_vec(), (-2_i32).to_be_bytes().to_vec()];
    bodies.push([&[0xff, 0xff, 0xff, 0xff, 0x0f][..], &[0; 3]].concat());
    bodies.push([&[0, 0xff, 0xff, 0xff, 0xff, 0x0f][..], &[0; 3]].concat());
    bodies.push([&[0x7f, 0xff][..], b"short"].concat());
    bodies.push([&[0xff, 0xff, 0, 1, 0, 0, 0x27, 0x10][..], &large].concat());
    bodies.push(vec![0xff; 64]);
    bodies.push(vec![0; 64]);
    bodies.push(vec![1; 64]);
    bodies
}

/// The `protocol_version` alert, which a TLS client understands.
const TLS_PROTOCOL_ALERT: RawResponse = RawResponse::Alert(70);

/// BC-150: invalid frame lengths and non-Kafka protocols, first one at a time and then concurrently.
pub fn bad_lengths(cluster: &Cluster) -> Result<String> {
    let address = cluster.address(cluster.brokers()[0])?;
    let closed = || RawResponse::Closed;
    let hostile: [(&str, &[u8], RawResponse); 8] = [
        ("2 GiB", &[0x7f, 0xff, 0xff, 0xff], closed()),
        ("a negative length", &[0xff, 0xff, 0xff, 0xff], closed()),
        ("one byte over the limit", &[0x06, 0x40, 0, 1], closed()),
        ("four zero bytes", &[0, 0, 0, 0], closed()),
        ("length 3 and 3 bytes", &[0, 0, 0, 3, 1, 2, 3], closed()),
        ("HTTP", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", closed()),
        (
            "TLS",
            &[0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03],
            TLS_PROTOCOL_ALERT,
        ),
        ("SSH", b"SSH-2.0-OpenSSH_9.2\r\n", closed()),
    ];
    for (what, bytes, expected) in &hostile {
        let actual = response_to(&address, bytes)?;
        ensure!(actual == *expected, "{what}: {actual:?} instead of {expected:?}");
    }
    let mut all = Vec::new();
    for (_, bytes, expected) in hostile.iter().cycle().take(CONCURRENT_CONNECTIONS) {
        let mut connection = Connection::open(&address)?;
        connection.send_bytes(bytes)?;
        all.push((connection, expected));
    }
    for (mut connection, expected) in all {
        let actual = connection.receive()?;
        ensure!(actual == *expected, "{actual:?} instead of {expected:?}");
    }
    queries::brokers(&address)?;
    Ok(format!(
        "{} kinds closed at once, and {CONCURRENT_CONNECTIONS} together",
        hostile.len()
    ))
}

const CONCURRENT_CONNECTIONS: usize = 500;

/// BC-153: connections that declare a large frame and send nothing, connections above the per-IP limit, and one that
/// pipelines more requests than can be served. The cluster's `max.connections.per.ip` and `connections.max.idle.ms`
/// must match the arguments.
#[test]
fn connection_limit_and_idle_timeout_are_enforced() -> Result<()> {
    let idle = Duration::from_secs(6);
    let cluster = &Cluster::builder()
        .set("max.connections.per.ip", 20)
        .set("connections.max.idle.ms", idle.as_millis())
        .start()?;
    let max_per_ip: usize = 20;
    let id: NodeId = cluster.brokers()[0];
    let address = cluster.address(id)?;
    let mut first = Connection::open(&address)?;
    first.api_versions()?;
    let before = cluster.process_stats(id)?.resident_bytes;
    let mut greedy = Vec::new();
    for _ in 1..max_per_ip {
        let mut connection = Connection::open(&address)?;
        connection.send_bytes(&[0x06, 0x40, 0, 0, 1])?;
        greedy.push(connection);
    }
    // Connections are accepted in order, so each of these exceeds the limit.
    for _ in 0..max_per_ip {
        let mut surplus = Connection::open(&address)?;
        surplus.set_timeout(idle / 2)?;
        // The broker may close it before the write.
        let _ = surplus.send_bytes(&[0]);
        let actual = surplus.receive()?;
        ensure!(actual == RawResponse::Closed, "{actual:?} for one too many");
    }
    let fetch = waiting_fetch();
    for _ in 0..PIPELINED {
        first.send(1, 4, &fetch)?;
    }
    let grown = cluster.process_stats(id)?.resident_bytes.saturating_sub(before);
    ensure!(grown < GROWTH_BYTES_MAX, "memory grew by {} MiB", grown >> 20);
    for mut connection in greedy {
        connection.set_timeout(idle * 4)?;
        let actual = connection.receive()?;
        ensure!(
            actual == RawResponse::Closed,
            "{actual:?} after {idle:?} of silence"
        );
    }
    drop(first);
    wait::until("others are served", idle * 4, || queries::brokers(&address))?;
    Ok(())
}

/// The number of requests sent without waiting for a response.
const PIPELINED: usize = 2_000;

/// Returns the body of an empty Fetch v4 that waits for 30 seconds.
fn waiting_fetch() -> Vec<u8> {
    let mut body = Writer::new();
    body.i32(-1).i32(30_000).i32(1).i32(1 << 20).i8(0).count(0);
    body.bytes().to_vec()
}

/// Other clients are served while `count` connections have sent nothing, a partial length or a partial frame.
pub fn idle_connections(cluster: &Cluster, count: usize) -> Result<String> {
    let id: NodeId = cluster.brokers()[0];
    let address = cluster.address(id)?;
    let before = cluster.process_stats(id)?;
    let mut silent = Vec::new();
    for index in 0..count {
        let mut stream = TcpStream::connect(&address)?;
        let part: &[u8] = match index % 3 {
            0 => b"",
            1 => b"\0\0",
            _ => b"\0\0\x10\0\0\x03",
        };
        std::io::Write::write_all(&mut stream, part)?;
        silent.push(stream);
    }
    queries::brokers(&address)?;
    let during = cluster.process_stats(id)?;
    let each = during.resident_bytes.saturating_sub(before.resident_bytes) / u64::try_from(count.max(1))?;
    ensure!(
        during.threads <= before.threads + 8,
        "{} threads before, {} now",
        before.threads,
        during.threads
    );
    ensure!(each < 32 << 10, "{each} bytes of memory for each idle connection");
    drop(silent);
    wait::until("the descriptors are given back", Duration::from_secs(20), || {
        let now = cluster.process_stats(id)?.descriptors;
        ensure!(
            now <= before.descriptors + 16,
            "{now} descriptors, {} before",
            before.descriptors
        );
        Ok(())
    })?;
    Ok(format!("{count} silent connections, {each} bytes each"))
}

#[test]
fn malformed_requests_are_rejected_cheaply() {
    let cluster = Cluster::builder().start().unwrap();
    future_versions(&cluster).unwrap();
    huge_counts(&cluster).unwrap();
    bad_lengths(&cluster).unwrap();
    idle_connections(&cluster, 300).unwrap();
    admin::invalid_topics(&cluster).unwrap();
}
