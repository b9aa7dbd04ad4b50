//! A broker process beside a stand-in controller, and a bare socket to speak to it.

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

/// Patience with a process that does not do what it must; far above what any step takes.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A running broker; it ends with the test.
pub struct Broker {
    process: Child,
    /// The ports of its listeners, in their order.
    pub ports: Vec<u16>,
    /// Where it is watched, if it is.
    pub metrics: Option<u16>,
    dir: TempDir,
    /// What it says after it is ready.
    remaining_log: Option<JoinHandle<Vec<String>>>,
    overrides: Vec<String>,
    controller: FakeController,
    runtime: Runtime,
}

impl Broker {
    /// What the kernel says of its process.
    pub fn proc_status(&self) -> String {
        std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).unwrap()
    }

    /// Starts one and waits until it serves.
    pub fn start(overrides: &[&str]) -> Broker {
        Broker::start_with_shell("exec \"$0\" \"$@\"", overrides)
    }

    /// Starts one by a line of the shell, which has its program and arguments as `$0` and `$@`.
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
        // The rest of what it says is read, or the pipe would fill up.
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

    /// One of somebody who calls himself so.
    pub fn connect_as(&self, name: &'static str) -> Connection {
        Connection {
            client_id: name,
            ..self.connect_to(0)
        }
    }

    /// One to its n-th listener.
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

    /// Its log directory.
    pub fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// The controller beside it.
    pub fn controller(&self) -> &FakeController {
        &self.controller
    }

    /// Its controller ends: the connections break, and nothing listens any more.
    pub fn stop_controller(&mut self) {
        let exited = std::mem::replace(&mut self.runtime, Runtime::new().unwrap());
        exited.shutdown_timeout(TEST_TIMEOUT);
    }

    /// Asks it to stop.
    pub fn send_sigterm(&self) {
        send_sigterm(&self.process);
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    /// Waits until it has asked so often to be let go.
    pub fn wait_for_shutdown_requests(&self, count: usize) {
        self.runtime
            .block_on(self.controller.wait_for_shutdown_requests(count));
    }

    /// Waits until it ends by itself: how, and what it said.
    pub fn wait_for_exit(&mut self) -> (ExitStatus, String) {
        let status = self.process.wait().unwrap();
        let log_lines = self.remaining_log.take().unwrap().join().unwrap();
        (status, log_lines.join("\n"))
    }

    /// Asks it to stop and waits until it has; its directory stays while the result lives.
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
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A broker that has ended.
pub struct ExitedBroker {
    pub status: ExitStatus,
    broker: Broker,
}

impl ExitedBroker {
    /// The next process on the same directory asks to be registered, is not answered, and is asked to stop: what it asked
    /// for, and how it ended.
    pub fn restart_without_controller_response(&self) -> (v1::Register, ExitStatus) {
        let Broker {
            controller, runtime, ..
        } = &self.broker;
        controller.stop_responding();
        let before = controller.registration_count();
        let mut process = spawn("exec \"$0\" \"$@\"", &self.broker.overrides);
        let stderr = process.stderr.take().unwrap();
        let read = std::thread::spawn(move || BufReader::new(stderr).lines().count());
        let request = runtime.block_on(controller.registration_after(before));
        let status = stop_and_wait(&mut process);
        read.join().unwrap();
        (request, status)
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

/// Asks a process to stop and waits until it has.
fn stop_and_wait(process: &mut Child) -> ExitStatus {
    send_sigterm(process);
    process.wait().unwrap()
}

/// The client's end of a connection.
pub struct Connection {
    stream: TcpStream,
    tls: Option<ClientConnection>,
    next_correlation_id: i32,
    /// What it calls itself.
    client_id: &'static str,
}

impl Connection {
    /// Speaks TLS from now on.
    pub fn with_tls(mut self, config: &Arc<ClientConfig>) -> Connection {
        let name = "localhost".try_into().unwrap();
        self.tls = Some(ClientConnection::new(Arc::clone(config), name).unwrap());
        self
    }

    /// The certificate that the broker showed.
    pub fn certificate(&self) -> Vec<u8> {
        let output = self.tls.as_ref().unwrap().peer_certificates().unwrap();
        output[0].to_vec()
    }

    /// Under another name.
    pub fn with_client_id(self, name: &'static str) -> Connection {
        Connection {
            client_id: name,
            ..self
        }
    }

    /// Sends bytes as they are.
    pub fn send(&mut self, bytes: &[u8]) {
        // A peer that has closed already is what many tests want to see.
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

    /// All that comes until the broker closes the connection.
    pub fn receive_all(&mut self) -> Vec<u8> {
        let mut all = Vec::new();
        let mut chunk = [0; 1000];
        while let Ok(received @ 1..) = self.read(&mut chunk) {
            all.extend_from_slice(&chunk[..received]);
        }
        all
    }

    /// Sends the same again and again until the broker takes nothing more in.
    pub fn fill_send_buffer(&mut self, bytes: &[u8]) {
        let short = Some(Duration::from_millis(100));
        self.stream.set_write_timeout(short).unwrap();
        let many = bytes.repeat(1000);
        while self.stream.write_all(&many).is_ok() {}
    }

    /// Says that nothing more will be sent.
    pub fn finish_sending(&self) {
        self.stream.shutdown(std::net::Shutdown::Write).unwrap();
    }

    /// Whether the broker closes the connection without a word.
    pub fn is_closed(&mut self) -> bool {
        let mut one = [0];
        match self.read(&mut one) {
            Ok(0) => true,
            Ok(_) => false,
            Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
        }
    }

    /// Whether nothing has come that was not read.
    pub fn has_nothing_to_read(&self) -> bool {
        self.stream.set_nonblocking(true).unwrap();
        let received = self.stream.peek(&mut [0]);
        self.stream.set_nonblocking(false).unwrap();
        received.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)
    }

    /// Whether something comes, and not the end of the connection.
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

    /// The next answer.
    pub fn receive<R: Request>(&mut self, version: i16) -> (i32, R::Response) {
        let frame = self.receive_frame();
        let (id, response) = frame::parse_response::<R>(ApiVersion(version), frame).unwrap();
        (id.0, response)
    }

    /// The next answer's bytes.
    pub fn receive_frame(&mut self) -> Bytes {
        let mut prefix = [0; 4];
        self.read_exact(&mut prefix);
        let mut frame = vec![0; usize::try_from(u32::from_be_bytes(prefix)).unwrap()];
        self.read_exact(&mut frame);
        frame.into()
    }

    /// Sends a request and waits for its answer; none where the broker closes the connection instead.
    pub fn try_call<R: Request>(&mut self, version: i16, request: &R) -> Option<R::Response> {
        self.send_request(version, request);
        self.has_response().then(|| self.receive::<R>(version).1)
    }

    /// Sends a request and waits for its answer.
    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        self.send_request(version, request);
        self.receive::<R>(version).1
    }
}
