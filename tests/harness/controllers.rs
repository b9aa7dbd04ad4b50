//! Controllers as processes, and a client for each of their services.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use grpc::v1;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::session_client::SessionClient;
use net::{ChannelTimeouts, NodeSecurity};
use rustix::process::Signal;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport::{Channel, Endpoint};

use crate::cluster::launch::NodeSettings;
use crate::cluster::node::SLOW_TIMERS;
use crate::cluster::{controller, node_log, ports};
use crate::process::Process;

/// Far longer than any step takes, so only a real failure times out.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A quorum of controller processes under one directory.
pub struct Controllers {
    pub dir: tempfile::TempDir,
    pub ports: Vec<u16>,
    /// Extra settings for controllers started from now on.
    settings: Vec<String>,
    processes: Vec<Option<Process>>,
    /// Security settings for calling the controllers, or `None` for plaintext.
    pub security: Option<NodeSecurity>,
}

impl Controllers {
    /// Starts `count` controllers on free ports.
    pub fn start(count: usize) -> Controllers {
        let mut controllers = Controllers::configured(count);
        (0..count).for_each(|index| controllers.run(index));
        controllers
    }

    /// Allocates ports and a directory for `count` controllers without starting them.
    pub fn configured(count: usize) -> Controllers {
        Controllers {
            dir: tempfile::tempdir().unwrap(),
            ports: (0..count).map(|_| ports::free().unwrap()).collect(),
            settings: Vec::new(),
            processes: (0..count).map(|_| None).collect(),
            security: None,
        }
    }

    /// Adds settings for controllers started from now on.
    pub fn set(&mut self, pairs: &[&str]) {
        self.settings.extend(pairs.iter().map(|pair| (*pair).to_owned()));
    }

    /// Starts a stopped controller.
    pub fn run(&mut self, index: usize) {
        self.processes[index] = Some(Process::start(self.command(index), &self.log_path(index)).unwrap());
    }

    /// Starts a controller with its stderr sent to `log`.
    pub fn run_logging_to(&mut self, index: usize, log: impl Into<Stdio>) {
        self.processes[index] = Some(Process::spawn(self.command(index).stderr(log)).unwrap());
    }

    /// Returns the value of `controller.quorum.voters`.
    pub fn voters(&self) -> String {
        let ports = (101..).zip(&self.ports);
        let voters: Vec<String> = ports.map(|(id, port)| format!("{id}@127.0.0.1:{port}")).collect();
        voters.join(",")
    }

    /// Returns the command that starts a controller.
    pub fn command(&self, index: usize) -> Command {
        let id = controller(u32::try_from(index).unwrap() + 1);
        let mut settings = NodeSettings::new(id, &self.voters(), self.ports[index], &[self.data_dir(index)]);
        settings.set("metrics.listener", "127.0.0.1:0");
        for (key, value) in SLOW_TIMERS {
            settings.set(key, value);
        }
        settings.with(&self.settings).command(&[]).unwrap()
    }

    /// Returns the metrics address of a controller that has not been restarted.
    pub fn metrics_address(&mut self, index: usize) -> String {
        let log = self.log_path(index);
        let process = self.processes[index].as_mut().expect("it runs");
        let line = node_log::wait_for_line(process, &log, "metrics and probes are served").unwrap();
        format!("127.0.0.1:{}", node_log::ports_in(&line)[0])
    }

    /// Returns a controller's log so far.
    pub fn log(&self, index: usize) -> String {
        node_log::read(&self.log_path(index)).unwrap()
    }

    fn log_path(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("node-{}.log", 101 + index))
    }

    /// Returns a controller's data directory.
    pub fn data_dir(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("data-{index}"))
    }

    /// Sends SIGKILL and waits for the exit.
    pub fn kill(&mut self, index: usize) {
        self.processes[index].take().expect("it runs").kill().unwrap();
    }

    /// Sends SIGTERM and waits for a successful exit.
    pub fn terminate(&mut self, index: usize) {
        let mut process = self.processes[index].take().expect("it runs");
        let status = process.terminate(TEST_TIMEOUT).unwrap();
        assert!(status.success(), "an orderly stop ends with 0");
    }

    /// Sends a signal.
    pub fn signal(&mut self, index: usize, signal: Signal) {
        let process = self.processes[index].as_ref().expect("it runs");
        process.signal(signal).unwrap();
    }

    /// Returns the indexes of the running controllers.
    pub fn running(&self) -> Vec<usize> {
        (0..self.processes.len())
            .filter(|index| self.processes[*index].is_some())
            .collect()
    }

    pub fn address(&self, index: usize) -> String {
        format!("http://127.0.0.1:{}", self.ports[index])
    }

    pub fn channel(&self, index: usize) -> Channel {
        let timeouts = ChannelTimeouts {
            connect: TEST_TIMEOUT,
            keep_alive: None,
        };
        match &self.security {
            None => Endpoint::from_shared(self.address(index)).unwrap().connect_lazy(),
            nodes => net::channel(
                &format!("127.0.0.1:{}", self.ports[index]),
                timeouts,
                nodes.as_ref(),
            ),
        }
    }

    /// Returns a controller's status, if it responds.
    pub async fn status(&self, index: usize) -> Option<v1::StatusReply> {
        let mut client = MetadataClient::new(self.channel(index));
        let request = tokio::time::timeout(Duration::from_secs(1), client.status(v1::StatusRequest {}));
        Some(request.await.ok()?.ok()?.into_inner())
    }

    /// Waits for an active controller and returns its index.
    pub async fn active(&self) -> usize {
        eventually("a controller is active", async || {
            for index in self.running() {
                if self.status(index).await.is_some_and(|status| status.active) {
                    return Some(index);
                }
            }
            None
        })
        .await
    }

    /// Registers a broker with whichever controller becomes active. This is one metadata commit.
    pub async fn register(&self, broker: i32) -> i64 {
        eventually("a broker is registered", async || {
            for index in self.running() {
                if let Some(epoch) = self.try_register(index, broker).await {
                    return Some(epoch);
                }
            }
            None
        })
        .await
    }

    async fn try_register(&self, index: usize, broker: i32) -> Option<i64> {
        let request = tokio::time::timeout(Duration::from_secs(1), self.send_register(index, broker));
        request.await.ok()?
    }

    async fn send_register(&self, index: usize, broker: i32) -> Option<i64> {
        let mut session = Session::open(self.channel(index)).await?;
        session.send(registration(broker)).await;
        match session.receive().await? {
            v1::controller_says::Says::Registered(registered) => {
                session
                    .send(v1::broker_says::Says::Goodbye(v1::Goodbye::default()))
                    .await;
                Some(registered.epoch)
            }
            _ => None,
        }
    }

    /// Returns a controller's committed end offset.
    pub async fn committed_end(&self, index: usize) -> i64 {
        eventually("it answers", async || {
            Some(self.status(index).await?.committed_end)
        })
        .await
    }
}

impl Drop for Controllers {
    fn drop(&mut self) {
        // The processes must end before their directory is removed.
        self.processes.clear();
        if std::thread::panicking() {
            (0..self.ports.len()).for_each(|index| node_log::print_tail(&self.log_path(index)));
        }
    }
}

/// Polls until `poll` returns a value.
pub async fn eventually<T>(what: &str, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let polling = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(10));
        loop {
            ticks.tick().await;
            if let Some(response) = poll().await {
                return response;
            }
        }
    };
    let responded = tokio::time::timeout(TEST_TIMEOUT, polling).await;
    responded.unwrap_or_else(|_| panic!("never: {what}"))
}

/// A broker's session.
pub struct Session {
    outbound: mpsc::Sender<v1::BrokerSays>,
    inbound: Streaming<v1::ControllerSays>,
}

impl Session {
    pub async fn open(channel: Channel) -> Option<Session> {
        let (sender, outbound) = mpsc::channel(4);
        let opened = SessionClient::new(channel)
            .open(ReceiverStream::new(outbound))
            .await;
        Some(Session {
            outbound: sender,
            inbound: opened.ok()?.into_inner(),
        })
    }

    pub async fn send(&mut self, message: v1::broker_says::Says) {
        // A stopped controller is detected by the next receive.
        let _ = self.outbound.send(v1::BrokerSays { says: Some(message) }).await;
    }

    pub async fn receive(&mut self) -> Option<v1::controller_says::Says> {
        self.inbound.message().await.ok()??.says
    }
}

/// Builds the registration of a newly started broker.
pub fn registration(broker: i32) -> v1::broker_says::Says {
    let id = |low: u128| ids::Uuid::from_random_bits((1 << 100) + low).to_string();
    let number = u128::try_from(broker).unwrap();
    v1::broker_says::Says::Register(v1::Register {
        broker,
        incarnation: id(number),
        endpoints: vec![v1::BrokerEndpoint {
            listener: "PLAINTEXT".into(),
            host: "localhost".into(),
            port: 9092,
            security: 0,
        }],
        features: features(),
        directories: vec![id(1_000 + number)],
        ..Default::default()
    })
}

fn features() -> Vec<v1::FeatureRange> {
    let served = metadata::feature::supported_features().into_iter();
    let range = |(name, levels): (String, metadata::record::LevelRange)| v1::FeatureRange {
        name,
        min: i32::from(levels.min),
        max: i32::from(levels.max),
    };
    served.map(range).collect()
}

/// Follows the metadata log from a position until `is_done` returns true, and returns the events.
pub async fn follow(
    channel: Channel,
    next_offset: i64,
    last_term: u64,
    mut is_done: impl FnMut(&v1::FollowEvent) -> bool,
) -> Vec<v1::FollowEvent> {
    let request = v1::FollowRequest {
        next_offset,
        last_term,
        ..Default::default()
    };
    let following = async {
        let mut events = Vec::new();
        let mut stream = MetadataClient::new(channel)
            .follow(request)
            .await
            .unwrap()
            .into_inner();
        while let Some(event) = stream.message().await.unwrap() {
            let done = is_done(&event);
            events.push(event);
            if done {
                break;
            }
        }
        events
    };
    tokio::time::timeout(TEST_TIMEOUT, following)
        .await
        .expect("the stream goes on")
}

/// Truncates a file to `len` bytes.
pub fn truncate(path: &Path, len: u64) {
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.set_len(len).unwrap();
}
