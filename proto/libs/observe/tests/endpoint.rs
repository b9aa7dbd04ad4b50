//! Tests of the HTTP endpoint, as a probe and a scraper see it.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use host::OsClock;
use observe::{Counter, HealthSource, Metrics, NotReady, bind};
use tokio::runtime::Runtime;

struct FakeNode {
    metrics: Metrics,
    works: Counter,
    is_ready: AtomicBool,
}

impl HealthSource for FakeNode {
    fn metrics(&self) -> Result<String, String> {
        self.metrics.encode()
    }

    fn ready(&self) -> Result<(), NotReady> {
        if self.is_ready.load(Ordering::Relaxed) {
            Ok(())
        } else {
            Err(NotReady("fenced by the controller".into()))
        }
    }
}

fn start_endpoint() -> (Runtime, SocketAddr, Arc<FakeNode>) {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let metrics = Metrics::new(Arc::new(OsClock::new()));
    let process = Arc::new(FakeNode {
        works: metrics.counter("kafka_test_works_total", "Works done."),
        metrics,
        is_ready: AtomicBool::new(false),
    });
    let endpoint = bind("127.0.0.1", 0).unwrap();
    let address = endpoint.addresses()[0];
    runtime.spawn(endpoint.serve(process.clone()));
    (runtime, address, process)
}

/// Sends a request, and returns the status line and the body.
fn http_request(address: SocketAddr, line: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    write!(stream, "{line} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let status = head.lines().next().unwrap().to_owned();
    (status, body.to_owned())
}

#[test]
fn a_process_that_is_not_ready_is_alive_and_reports_why() {
    let (_runtime, address, process) = start_endpoint();
    let (status, body) = http_request(address, "GET /livez");
    assert_eq!((status.as_str(), body.as_str()), ("HTTP/1.1 200 OK", "alive\n"));
    let (status, body) = http_request(address, "GET /readyz");
    assert_eq!(status, "HTTP/1.1 503 Service Unavailable");
    assert_eq!(body, "fenced by the controller\n");

    process.is_ready.store(true, Ordering::Relaxed);
    let (status, body) = http_request(address, "GET /readyz");
    assert_eq!((status.as_str(), body.as_str()), ("HTTP/1.1 200 OK", "ready\n"));
}

#[test]
fn scrape_shows_each_metric_with_its_name_and_type() {
    let (_runtime, address, process) = start_endpoint();
    process.works.inc_by(3);
    process.metrics.register_collector(|collected| {
        collected.gauge_with_labels("kafka_test_size", "A size.", &[("of", "a\"b")], 1.5);
        collected.gauge_with_labels("kafka_test_size", "A size.", &[("of", "c")], 2.0);
    });
    let times = process
        .metrics
        .histogram_vec("kafka_test_timems", "A time.", "request");
    times.with_label("Fetch").record(Duration::from_millis(8));

    let (status, body) = http_request(address, "GET /metrics");

    assert_eq!(status, "HTTP/1.1 200 OK");
    for line in [
        "# HELP kafka_test_works_total Works done.",
        "# TYPE kafka_test_works_total counter",
        "kafka_test_works_total 3",
        "# TYPE kafka_test_size gauge",
        "kafka_test_size{of=\"a\\\"b\"} 1.5",
        "kafka_test_size{of=\"c\"} 2",
        "# TYPE kafka_test_timems summary",
        "kafka_test_timems_count{request=\"Fetch\"} 1",
        "kafka_test_timems_sum{request=\"Fetch\"} 8",
        "# TYPE process_resident_memory_bytes gauge",
    ] {
        assert!(body.lines().any(|has| has == line), "no {line} in\n{body}");
    }
    assert!(
        body.contains("kafka_test_timems{request=\"Fetch\",quantile=\"0.99\"} 8."),
        "{body}"
    );
}

#[test]
fn unknown_path_or_method_is_rejected() {
    let (_runtime, address, _process) = start_endpoint();
    assert_eq!(http_request(address, "GET /").0, "HTTP/1.1 404 Not Found");
    assert_eq!(
        http_request(address, "POST /livez").0,
        "HTTP/1.1 405 Method Not Allowed"
    );
}

#[test]
fn idle_or_non_reading_connections_do_not_block_probes() {
    let (_runtime, address, _process) = start_endpoint();
    let silent = (0..100).map(|_| TcpStream::connect(address).unwrap());
    let deaf = (0..100).map(|_| {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_write_timeout(Some(Duration::from_millis(50))).unwrap();
        // Send many requests and never read the responses. The server may close the connection meanwhile.
        let _ = stream.write_all(&b"GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n".repeat(100));
        stream
    });
    let _held: Vec<TcpStream> = silent.chain(deaf).collect();

    assert_eq!(http_request(address, "GET /livez").0, "HTTP/1.1 200 OK");
}

#[test]
fn bind_fails_on_a_port_in_use() {
    let (_runtime, address, _process) = start_endpoint();
    let error = bind("127.0.0.1", address.port()).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::AddrInUse);
}
