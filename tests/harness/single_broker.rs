//! A broker process with a fake controller, and a raw socket client for it.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use grpc::v1;
use rustix::process::Signal;
use rustls::{ClientConfig, ClientConnection};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use wire::messages::ApiVersionsRequest;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::{ApiVersion, CorrelationId, Request, frame};

use crate::cluster::launch::NodeSettings;
use crate::cluster::{broker, node_log};
use crate::fake_controller::FakeController;
use crate::http_probe;
use crate::process::Process;

/// Timeout for a stuck process, far above the duration of any step.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the settings of broker 1, which lets the kernel choose its port.
pub fn settings(data_dir: &Path, controller_port: u16) -> NodeSettings {
    let voters = format!("100@127.0.0.1:{controller_port}");
    NodeSettings::new(broker(1), &voters, 0, &[data_dir.to_owned()])
        .with(&["controller.listener.names=CONTROLLER"])
}

/// A running broker, killed on drop.
pub struct Broker {
    process: Process,
    /// The ports of its listeners, in their order.
    pub ports: Vec<u16>,
    /// The metrics port, if configured.
    pub metrics: Option<u16>,
    dir: TempDir,
    log: PathBuf,
    settings: NodeSettings,
    controller: FakeController,
    runtime: Runtime,
}

impl Broker {
    /// Reads one of the files that `/proc` has for the broker.
    pub fn proc_file(&self, name: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{name}", self.process.id())).unwrap()
    }

    /// Starts a broker and waits until it is ready.
    pub fn start(overrides: &[&str]) -> Broker {
        Broker::start_with_shell("exec \"$0\" \"$@\"", overrides)
    }

    /// Starts a broker through a shell command, which receives the program and arguments as `$0` and `$@`.
    pub fn start_with_shell(shell: &str, overrides: &[&str]) -> Broker {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let (controller, controllers) = runtime.block_on(FakeController::start());
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("broker.log");
        let settings = settings(&dir.path().join("data"), controllers).with(overrides);
        let mut command = settings.command(&["sh", "-c", shell].map(String::from)).unwrap();
        command.env("RUST_LOG", "info");
        let mut process = Process::start(command, &log).unwrap();
        let ready = node_log::wait_for_line(&mut process, &log, "ready").unwrap();
        let text = node_log::read(&log).unwrap();
        let metrics_line = text
            .lines()
            .find(|line| line.contains("serving metrics and health probes"));
        Broker {
            process,
            ports: node_log::ports_in(&ready),
            metrics: metrics_line.map(|line| node_log::ports_in(line)[0]),
            dir,
            log,
            settings,
            controller,
            runtime,
        }
    }

    /// A fresh connection.
    pub fn connect(&self) -> Connection {
        self.connect_as("test")
    }

    /// Opens a connection with the given client ID.
    pub fn connect_as(&self, name: &'static str) -> Connection {
        Connection {
            client_id: name,
            ..self.connect_to(0)
        }
    }

    /// Opens a connection to the listener with this index.
    pub fn connect_to(&self, listener: usize) -> Connection {
        let stream = TcpStream::connect(("127.0.0.1", self.ports[listener])).unwrap();
        stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
        Connection {
            stream,
            tls: None,
            next_correlation_id: 0,
            broker_secret: None,
            client_id: "test",
        }
    }

    /// Sends a GET to the metrics listener, and returns the status code and the body.
    pub fn http_get(&self, path: &str) -> (u16, String) {
        let response = http_probe::get(&format!("127.0.0.1:{}", self.metrics.unwrap()), path).unwrap();
        (response.status, response.body)
    }

    /// Returns the log directory.
    pub fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// Returns the fake controller.
    pub fn controller(&self) -> &FakeController {
        &self.controller
    }

    /// Stops the controller: its connections break and its port closes.
    pub fn stop_controller(&mut self) {
        let old_runtime = std::mem::replace(&mut self.runtime, Runtime::new().unwrap());
        old_runtime.shutdown_timeout(TEST_TIMEOUT);
    }

    /// Sends SIGTERM to the broker.
    pub fn send_sigterm(&self) {
        self.signal(Signal::TERM);
    }

    /// Sends a signal to the broker.
    pub fn signal(&self, signal: Signal) {
        self.process.signal(signal).unwrap();
    }

    /// Waits until the broker has requested controlled shutdown `count` times.
    pub fn wait_for_shutdown_requests(&self, count: usize) {
        self.runtime
            .block_on(self.controller.wait_for_shutdown_requests(count));
    }

    /// Waits for the broker to exit, and returns its status and what it logged once it was ready.
    pub fn wait_for_exit(&mut self) -> (ExitStatus, String) {
        let status = self.process.wait_for_exit(TEST_TIMEOUT).unwrap();
        let text = node_log::read(&self.log).unwrap();
        (status, text.split_once("ready").unwrap().1.to_owned())
    }

    /// Sends SIGTERM and waits for the exit. The directory is kept until the result is dropped.
    pub fn terminate(mut self) -> ExitedBroker {
        let status = self.process.terminate(TEST_TIMEOUT).unwrap();
        ExitedBroker { status, broker: self }
    }

    /// Resident memory of the process, in bytes.
    pub fn resident_bytes(&self) -> u64 {
        self.process.stats().unwrap().resident_bytes
    }
}

/// A broker that has exited.
pub struct ExitedBroker {
    pub status: ExitStatus,
    broker: Broker,
}

impl ExitedBroker {
    /// Restarts on the same directory and sends SIGTERM while the registration is unanswered. Returns the registration
    /// and the exit status.
    pub fn restart_without_controller_response(&self) -> (v1::Register, ExitStatus) {
        let Broker {
            controller, runtime, ..
        } = &self.broker;
        controller.stop_responding();
        let before = controller.registration_count();
        let command = self.broker.settings.command(&[]).unwrap();
        let mut process = Process::start(command, &self.broker.log).unwrap();
        let registration = runtime.block_on(controller.registration_after(before));
        (registration, process.terminate(TEST_TIMEOUT).unwrap())
    }
}

/// The client's end of a connection.
pub struct Connection {
    stream: TcpStream,
    tls: Option<ClientConnection>,
    next_correlation_id: i32,
    client_id: &'static str,
    pub broker_secret: Option<wire::BrokerSecret>,
}

impl Connection {
    /// Switches the connection to TLS.
    pub fn with_tls(mut self, config: &Arc<ClientConfig>) -> Connection {
        let name = "localhost".try_into().unwrap();
        self.tls = Some(ClientConnection::new(Arc::clone(config), name).unwrap());
        self
    }

    /// Returns the certificate that the broker presented.
    pub fn certificate(&self) -> Vec<u8> {
        let chain = self.tls.as_ref().unwrap().peer_certificates().unwrap();
        chain[0].to_vec()
    }

    /// Changes the client ID.
    pub fn with_client_id(self, name: &'static str) -> Connection {
        Connection {
            client_id: name,
            ..self
        }
    }

    /// Sends raw bytes.
    pub fn send(&mut self, bytes: &[u8]) {
        // Many tests expect the broker to have closed the connection already.
        let _ = match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.stream).write_all(bytes),
            None => self.stream.write_all(bytes),
        };
    }

    fn read(&mut self, into: &mut [u8]) -> std::io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.stream).read(into),
            None => self.stream.read(into),
        }
    }

    fn read_exact(&mut self, into: &mut [u8]) {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.stream).read_exact(into),
            None => self.stream.read_exact(into),
        }
        .unwrap();
    }

    /// Reads until the broker closes the connection.
    pub fn receive_all(&mut self) -> Vec<u8> {
        let mut all = Vec::new();
        let mut chunk = [0; 1000];
        while let Ok(received @ 1..) = self.read(&mut chunk) {
            all.extend_from_slice(&chunk[..received]);
        }
        all
    }

    /// Sends `bytes` repeatedly until the broker stops reading.
    pub fn fill_send_buffer(&mut self, bytes: &[u8]) {
        let short = Some(Duration::from_millis(100));
        self.stream.set_write_timeout(short).unwrap();
        let many = bytes.repeat(1000);
        while self.stream.write_all(&many).is_ok() {}
    }

    /// Shuts down the write half.
    pub fn finish_sending(&self) {
        self.stream.shutdown(std::net::Shutdown::Write).unwrap();
    }

    /// Returns true if the broker closes the connection without sending anything.
    pub fn is_closed(&mut self) -> bool {
        let mut one = [0];
        match self.read(&mut one) {
            Ok(0) => true,
            Ok(_) => false,
            Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
        }
    }

    /// Returns true if no unread bytes have arrived.
    pub fn has_nothing_to_read(&self) -> bool {
        self.stream.set_nonblocking(true).unwrap();
        let received = self.stream.peek(&mut [0]);
        self.stream.set_nonblocking(false).unwrap();
        received.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)
    }

    /// Waits, and returns true if data arrives before the connection closes.
    pub fn has_response(&self) -> bool {
        self.stream.peek(&mut [0]).is_ok_and(|count| count > 0)
    }

    /// Sends a request.
    pub fn send_request<R: Request>(&mut self, version: i16, request: &R) {
        let id = CorrelationId(self.next_correlation_id);
        self.next_correlation_id += 1;
        let header = wire::RequestHeader {
            api_key: R::KEY,
            api_version: ApiVersion(version),
            correlation_id: id,
            client_id: Some(self.client_id.to_owned()),
            broker_secret: self.broker_secret,
        };
        self.send(&frame::request_with_header(&header, request).unwrap().into_bytes());
    }

    /// Reads the next response.
    pub fn receive<R: Request>(&mut self, version: i16) -> (i32, R::Response) {
        let frame = self.receive_frame();
        let (id, response) = frame::parse_response::<R>(ApiVersion(version), frame).unwrap();
        (id.0, response)
    }

    /// Reads the next response frame.
    pub fn receive_frame(&mut self) -> Bytes {
        self.try_receive_frame().unwrap()
    }

    /// Reads the next response frame, unless the broker closes the connection. It works with TLS too.
    pub fn try_receive_frame(&mut self) -> Option<Bytes> {
        let mut prefix = [0; 4];
        self.read(&mut prefix[..1]).ok().filter(|count| *count == 1)?;
        self.read_exact(&mut prefix[1..]);
        let mut frame = vec![0; usize::try_from(u32::from_be_bytes(prefix)).unwrap()];
        self.read_exact(&mut frame);
        Some(frame.into())
    }

    /// Sends a request and returns its response, or `None` if the broker closes the connection.
    pub fn try_call<R: Request>(&mut self, version: i16, request: &R) -> Option<R::Response> {
        self.send_request(version, request);
        self.has_response().then(|| self.receive::<R>(version).1)
    }

    /// Sends a request and returns its response.
    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        self.send_request(version, request);
        self.receive::<R>(version).1
    }
}

/// Returns the first request of the CLI, which any client can copy.
pub fn cli_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        include_private_apis: true,
        ..application_request()
    }
}

/// Returns the first request of an application that has the name of the CLI's library.
pub fn application_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "millrace".to_owned(),
        client_software_version: "0.3.0".to_owned(),
        ..Default::default()
    }
}

/// Returns the connection if the broker responds to its first request.
pub fn if_served(mut peer: Connection, first: &ApiVersionsRequest) -> Option<Connection> {
    peer.send_request(3, first);
    peer.try_receive_frame().map(|_| peer)
}

/// Returns a fetch of partition 0 from its start, which waits for one byte.
pub fn waiting_fetch(topic: &str, max_wait_ms: i32, partition_max_bytes: i32) -> FetchRequest {
    let partition = FetchPartition {
        partition_max_bytes,
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms,
        min_bytes: 1,
        topics: vec![FetchTopic {
            topic: topic.into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    }
}
