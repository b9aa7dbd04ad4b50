//! The two systems, started from nothing: as many controllers and brokers, with the same configuration, on loopback.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use host::{Clock as _, Disk as _, OpenMode, OsClock, OsDisk, Process, replace_file};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::cells::{Protocol, Setup};
use super::keys::Keys;
use crate::cluster::access::Access;
use crate::commands::bench::load::Eyes;
use crate::commands::bench::process::Watched;
use crate::commands::up::args::UpArgs;
use crate::commands::up::orphans::end_with_parent;
use crate::commands::up::plan::{Node, Plan, Role};
use crate::commands::up::ready;
use crate::outcome::Failure;

/// The release that is compared with.
pub const KAFKA: &str = "4.4.0";

/// How long a cluster may take to serve, or to stop.
pub const LIMIT: Duration = Duration::from_secs(300);

/// The id of a cluster that lives for a minute.
const CLUSTER_ID: &str = "bWlsbHJhY2UtYmVuY2gtMQ";

/// What `kafka-server-start` gives the JVM.
const JVM: [&str; 9] = [
    "-Xms1G",
    "-Xmx1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:MaxInlineLevel=15",
    "-Djava.awt.headless=true",
];

/// What only Apache Kafka must be told on loopback.
const KAFKA_ONLY: &str = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n";

/// What both are told over TLS, where only clients and brokers speak it: so the quorum is as in the other cells.
const OVER_TLS: &str = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,SSL:SSL\n";

/// Which system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum System {
    /// Apache Kafka.
    Kafka,
    /// This one.
    Millrace,
}

impl System {
    /// What it is called.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Kafka => "Apache Kafka",
            Self::Millrace => "Millrace",
        }
    }
}

/// Where and with what.
#[derive(Debug, Clone)]
pub struct Ground {
    /// Apache Kafka's jars.
    pub jars: PathBuf,
    /// Where clusters keep their files.
    pub dir: PathBuf,
    /// The first port.
    pub port: u16,
}

/// A cluster that serves.
pub struct Running {
    /// How its brokers are reached.
    pub access: Access,
    /// From the start of the first process until every broker says that it serves, in seconds.
    pub start_seconds: f64,
    system: System,
    plan: Plan,
    /// In the order of the plan's nodes.
    children: Vec<Child>,
}

impl Ground {
    /// What protects connections, where they are protected.
    pub fn keys(&self) -> Keys {
        Keys::below(&self.dir)
    }

    fn plan(&self, system: System, nodes: u8) -> Result<Plan, Failure> {
        let args = self.up_args(system, nodes);
        Plan::new(&args, args.dir.clone(), CLUSTER_ID.to_owned()).map_err(Failure::Usage)
    }

    fn up_args(&self, system: System, nodes: u8) -> UpArgs {
        // Ports of their own, so that what is left of one cluster is never taken for the other.
        let (name, port) = match system {
            System::Kafka => ("kafka", self.port),
            System::Millrace => ("millrace", self.port + 100),
        };
        UpArgs {
            controllers: nodes,
            brokers: nodes,
            dir: self.dir.join(name),
            port,
            secure: false,
            sets: Vec::new(),
        }
    }

    /// What the first broker is told, and how its process is started.
    ///
    /// # Errors
    /// When the ports do not suffice.
    pub fn configuration(&self, system: System, setup: Setup) -> Result<Vec<String>, Failure> {
        let plan = self.plan(system, setup.nodes)?;
        let broker = plan.nodes.iter().find(|node| node.role == Role::Broker);
        let text = broker
            .map(|broker| self.properties(system, setup.protocol, &plan, broker))
            .unwrap_or_default();
        let mut lines = vec![match system {
            System::Kafka => format!("java {} kafka.Kafka, release {KAFKA}", JVM.join(" ")),
            System::Millrace => format!("millrace-broker {}", env!("CARGO_PKG_VERSION")),
        }];
        lines.extend(
            text.lines()
                .filter(|line| !line.starts_with('#'))
                .map(str::to_owned),
        );
        Ok(lines)
    }

    fn properties(&self, system: System, protocol: Protocol, plan: &Plan, node: &Node) -> String {
        let same = plan.properties(node);
        match (protocol, system) {
            (Protocol::Plain, System::Millrace) => same,
            (Protocol::Plain, System::Kafka) => format!("{same}{KAFKA_ONLY}"),
            (Protocol::Tls, _) => {
                let same = same.replace("=PLAINTEXT://", "=SSL://");
                let own = match node.role {
                    Role::Controller => String::new(),
                    Role::Broker => self.keys().of_broker(),
                };
                format!("{same}{OVER_TLS}{own}")
            }
        }
    }

    /// Starts a cluster of so many brokers and as many controllers, on an empty disk.
    ///
    /// # Errors
    /// When a process cannot be started or ends, or the cluster does not serve in time.
    pub async fn start(&self, system: System, setup: Setup) -> Result<Running, Failure> {
        let args = self.up_args(system, setup.nodes);
        empty(&args.dir)?;
        let began = timeout(LIMIT, self.start_nodes(system, setup));
        let late = |_| {
            Failure::Refused(format!(
                "{} does not serve after {} s",
                system.name(),
                LIMIT.as_secs()
            ))
        };
        began.await.map_err(late)?
    }

    /// One process after the other, each with a configuration written here.
    async fn start_nodes(&self, system: System, setup: Setup) -> Result<Running, Failure> {
        let plan = self.plan(system, setup.nodes)?;
        for node in &plan.nodes {
            let text = self.properties(system, setup.protocol, &plan, node);
            write(&node.config_path(), &text)?;
            if system == System::Kafka {
                self.format(node).await?;
            }
        }
        let brokers = plan.nodes.iter().filter(|node| node.role == Role::Broker);
        let brokers = brokers.map(|node| node.address.clone()).collect();
        let access = match setup.protocol {
            Protocol::Plain => Access::plain(brokers),
            Protocol::Tls => self.keys().access()?.to(brokers),
        };
        let clock = OsClock::new();
        let began = clock.now();
        let children = plan.nodes.iter().map(|node| self.spawn(system, node));
        let children = children.collect::<Result<_, _>>()?;
        ready::all_serve(&plan, &access).await;
        Ok(Running {
            access,
            start_seconds: clock.now().since(began).as_secs_f64(),
            system,
            plan,
            children,
        })
    }

    fn spawn(&self, system: System, node: &Node) -> Result<Child, Failure> {
        let log = OsDisk.open(&node.log_path(), OpenMode::CreateOrWrite);
        let log = log.and_then(|file| file.as_fd().map(|fd| fd.try_clone_to_owned()).transpose());
        let log = log.ok().flatten().map_or_else(Stdio::null, Stdio::from);
        let (mut process, out, err) = match system {
            System::Kafka => (self.java(&JVM, "kafka.Kafka"), log, Stdio::null()),
            System::Millrace => (program_of(node)?, Stdio::null(), log),
        };
        process
            .arg(node.config_path())
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err);
        process.process_group(0).kill_on_drop(true);
        let child = end_with_parent(&mut process).spawn();
        child.map_err(|error| Failure::machine(&node.name(), &error))
    }

    /// Starts the last broker again, which has ended.
    ///
    /// # Errors
    /// The machine's.
    pub fn start_again(&self, running: &mut Running) -> Result<(), Failure> {
        let node = running.plan.nodes.last().expect("a cluster has a broker");
        running.children.push(self.spawn(running.system, node)?);
        Ok(())
    }

    async fn format(&self, node: &Node) -> Result<(), Failure> {
        let mut java = self.java(&["-Xmx256m"], "kafka.tools.StorageTool");
        java.args(["format", "-t", CLUSTER_ID, "-c"])
            .arg(node.config_path());
        let output = java
            .output()
            .await
            .map_err(|error| Failure::machine("java", &error))?;
        match output.status.success() {
            true => Ok(()),
            false => {
                let text = String::from_utf8_lossy(&output.stderr).into_owned();
                Err(Failure::Refused(format!(
                    "{} cannot be formatted: {text}",
                    node.name()
                )))
            }
        }
    }

    fn java(&self, options: &[&str], class: &str) -> Command {
        let mut java = Command::new("java");
        java.args(options)
            .arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=warn");
        java.arg("-cp")
            .arg(format!("{}/*", self.jars.display()))
            .arg(class);
        java
    }
}

/// The program of a node beside this one, up to where its configuration stands.
fn program_of(node: &Node) -> Result<Command, Failure> {
    let own =
        std::env::current_exe().map_err(|error| Failure::machine("the path of this program", &error))?;
    let mut program = Command::new(own.with_file_name(node.role.program()));
    program.env("NO_COLOR", "1").arg("--config");
    Ok(program)
}

impl Running {
    /// What is looked at during a load.
    pub fn eyes(&self) -> Eyes {
        let nodes = || self.plan.nodes.iter().zip(&self.children);
        let brokers = || nodes().filter(|(node, _)| node.role == Role::Broker);
        let process = |(_, child): (&Node, &Child)| child.id().map(Process::from_pid);
        let pages = brokers().filter(|_| self.system == System::Millrace);
        Eyes {
            brokers: Watched::Processes(brokers().filter_map(process).collect()),
            pages: pages.map(|(node, _)| node.metrics.clone()).collect(),
            everything: nodes().filter_map(process).collect(),
        }
    }

    /// Ends the last broker by this signal.
    ///
    /// # Errors
    /// When it does not end.
    pub async fn end_a_broker(&mut self, signal: Signal) -> Result<(), Failure> {
        let mut child = self.children.pop().expect("a cluster has a broker");
        let pid = child.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
        // One that has ended cannot be told any more.
        let _ = pid.map(|pid| kill_process(pid, signal));
        let late = |_| Failure::Refused(format!("a broker of {} does not end", self.system.name()));
        timeout(LIMIT, child.wait()).await.map(drop).map_err(late)
    }

    /// Ends it and removes what it kept.
    ///
    /// # Errors
    /// When its files cannot be removed.
    pub async fn stop(mut self) -> Result<(), Failure> {
        for child in &mut self.children {
            // Nothing of it is needed any more, and it may have ended.
            let _ = child.kill().await;
        }
        empty(&self.plan.dir)
    }
}

fn empty(dir: &Path) -> Result<(), Failure> {
    match OsDisk.remove_dir_all(dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure::machine(&dir.display().to_string(), &error))
        }
        _ => Ok(()),
    }
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let dir = path.parent().unwrap_or(path);
    let written = OsDisk
        .create_dir_all(dir)
        .and_then(|()| replace_file(&OsDisk, path, text.as_bytes()));
    written.map_err(|error| Failure::machine(&path.display().to_string(), &error))
}
