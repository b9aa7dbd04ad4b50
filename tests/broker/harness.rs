//! A broker process with a fake controller, and a raw socket client for it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use millrace_proto::v1;
use rustix::process::{Pid, Signal, kill_process};
use rustls::{ClientConfig, ClientConnection};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use wire::{ApiVersion, CorrelationId, Request, frame};

use crate::fake_controller::FakeController;

/// Timeout for a stuck process, far above the duration of any step.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A running broker, killed on drop.
pub struct Broker {
    process: Child,
    /// The ports of its listeners, in their order.
    pub ports: Vec<u16>,
    /// The metrics port, if configured.
    pub metrics: Option<u16>,
    dir: TempDir,
    /// Log lines written after the broker became ready.
    remaining_log: Option<JoinHandle<Vec<String>>>,
    overrides: Vec<String>,
    controller: FakeController,
    runtime: Runtime,
}

impl Broker {
    /// Returns the contents of `/proc/PID/status`.
    pub fn proc_status(&self) -> String {
        std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).unwrap()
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
        let base = [
            "process.roles=broker".to_owned(),
            "node.id=1".to_owned(),
            "listeners=PLAINTEXT://127.0.0.1:0".to_owned(),
            format!("controller.quorum.voters=100@127.0.0.1:{controllers}"),
            "controller.listener.names=CONTROLLER".to_owned(),
            format!("log.dirs={}", dir.path().join("data").display()),
        ];
        let more = overrides.iter().map(|set| (*set).to_owned());
        let overrides: Vec<String> = base.into_iter().chain(more).collect();
        let mut process = spawn(shell, &overrides);
        let mut lines = BufReader::new(process.stderr.take().unwrap()).lines();
        let mut seen = Vec::new();
        let ready = lines.by_ref().map_while(Result::ok).find(|line| {
            seen.push(line.clone());
            line.contains("ready")
        });
        let Some(ready) = ready else {
            panic!("the broker ended before it served:\n{}", seen.join("\n"))
        };
        let ports_in = |line: &str| -> Vec<u16> {
            let port = |address: &str| {
                let digits: String = address.chars().take_while(char::is_ascii_digit).collect();
                digits.parse().unwrap()
            };
            line.split("127.0.0.1:").skip(1).map(port).collect()
        };
        let metrics_line = seen
            .iter()
            .find(|line| line.contains("serving metrics and health probes"));
        let (ports, metrics) = (ports_in(&ready), metrics_line.map(|line| ports_in(line)[0]));
        // Drain the rest of the log, or the pipe would fill up.
        let rest = std::thread::spawn(move || lines.map_while(Result::ok).collect());
        Broker {
            process,
            ports,
            metrics,
            dir,
            remaining_log: Some(rest),
            overrides,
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
            client_id: "test",
        }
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
        send_sigterm(&self.process);
    }

    /// Sends a signal to the broker.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    /// Waits until the broker has requested controlled shutdown `count` times.
    pub fn wait_for_shutdown_requests(&self, count: usize) {
        self.runtime
            .block_on(self.controller.wait_for_shutdown_requests(count));
    }

    /// Waits for the broker to exit and returns its status and log.
    pub fn wait_for_exit(&mut self) -> (ExitStatus, String) {
        let status = self.process.wait().unwrap();
        let log_lines = self.remaining_log.take().unwrap().join().unwrap();
        (status, log_lines.join("\n"))
    }

    /// Sends SIGTERM and waits for the exit. The directory is kept until the result is dropped.
    pub fn terminate(mut self) -> ExitedBroker {
        let status = stop_and_wait(&mut self.process);
        ExitedBroker { status, broker: self }
    }

    /// Resident memory of the process, in bytes.
    pub fn resident_bytes(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).unwrap();
        let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() * 1024
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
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
        let mut process = spawn("exec \"$0\" \"$@\"", &self.broker.overrides);
        let stderr = process.stderr.take().unwrap();
        let read = std::thread::spawn(move || BufReader::new(stderr).lines().count());
        let registration = runtime.block_on(controller.registration_after(before));
        let status = stop_and_wait(&mut process);
        read.join().unwrap();
        (registration, status)
    }
}

fn spawn(shell: &str, overrides: &[String]) -> Child {
    let mut command = Command::new("sh");
    command
        .args(["-c", shell])
        .arg(tests::binaries::binary("millrace-broker").unwrap());
    for set in overrides {
        command.args(["--set", set]);
    }
    command
        .env("NO_COLOR", "1")
        .env("RUST_LOG", "info")
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

fn send_sigterm(process: &Child) {
    kill_process(Pid::from_child(process), Signal::TERM).unwrap();
}

/// Sends SIGTERM and waits for the exit.
fn stop_and_wait(process: &mut Child) -> ExitStatus {
    send_sigterm(process);
    process.wait().unwrap()
}

/// The client's end of a connection.
pub struct Connection {
    stream: TcpStream,
    tls: Option<ClientConnection>,
    next_correlation_id: i32,
    client_id: &'static str,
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
        self.stream.peek(&mut [0]).is_ok_and(|count| 0 < count)
    }

    /// Sends a request.
    pub fn send_request<R: Request>(&mut self, version: i16, request: &R) {
        let id = CorrelationId(self.next_correlation_id);
        self.next_correlation_id += 1;
        let bytes = frame::request(ApiVersion(version), id, Some(self.client_id), request)
            .unwrap()
            .into_bytes();
        self.send(&bytes);
    }

    /// Reads the next response.
    pub fn receive<R: Request>(&mut self, version: i16) -> (i32, R::Response) {
        let frame = self.receive_frame();
        let (id, response) = frame::parse_response::<R>(ApiVersion(version), frame).unwrap();
        (id.0, response)
    }

    /// Reads the next response frame.
    pub fn receive_frame(&mut self) -> Bytes {
        let mut prefix = [0; 4];
        self.read_exact(&mut prefix);
        let mut frame = vec![0; usize::try_from(u32::from_be_bytes(prefix)).unwrap()];
        self.read_exact(&mut frame);
        frame.into()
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
