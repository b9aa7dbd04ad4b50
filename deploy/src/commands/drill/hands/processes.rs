//! The processes of a `millrace up` on this machine. One that was ended is begun again as it was begun, with its log where it
//! was; `up` takes it in, and stops it with the others.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use host::{Disk as _, LaunchSpec, OpenMode, OsDisk, Process};
use ids::properties::parse_properties;
use rustix::process::{Signal, pidfd_send_signal};
use tokio::process::Command;

use crate::address::Address;
use crate::cluster::access::Access;
use crate::commands::drill::plan::{Blow, Node};
use crate::commands::options::{Bootstrap, by_file};
use crate::commands::up::{args, found, nodes, plan};
use crate::outcome::Failure;

/// The nodes of one cluster.
pub struct Processes(BTreeMap<Node, Running>);

struct Running {
    handle: OwnedFd,
    launch: LaunchSpec,
    /// With its configuration and its log.
    folder: PathBuf,
    keys: BTreeMap<String, String>,
}

/// What the options leave open is taken from the directory.
pub fn access(dir: Option<&Path>, options: &Bootstrap) -> Result<Access, Failure> {
    let mut access = options.access()?;
    if dir.is_none() && (!options.bootstrap.is_empty() || options.command_config.is_some()) {
        return Ok(access);
    }
    let home = dir.unwrap_or(Path::new(args::DIR));
    let found = running(Some(home));
    if found.is_empty() {
        let line = format!("--dir {}: no `millrace up` runs there", home.display());
        return dir.map_or(Ok(access), |_| Err(Failure::Usage(vec![line])));
    }
    let file = plan::client_properties_in(home);
    if options.command_config.is_none() && OsDisk.exists(&file).unwrap_or(false) {
        access = by_file(Some(&file))?.to(access.brokers);
    }
    if options.bootstrap.is_empty() {
        let first = |listeners: &String| {
            listeners
                .split(',')
                .next()?
                .split_once("://")?
                .1
                .parse::<Address>()
                .ok()
        };
        access.brokers = found
            .iter()
            .filter_map(|(_, it)| first(it.keys.get("advertised.listeners")?))
            .collect();
    }
    Ok(access)
}

/// Every node that runs in this directory of a `millrace up`, or in any.
fn running(dir: Option<&Path>) -> Vec<(Node, Running)> {
    let of = |process: Process| {
        // First, so that what is read afterwards is said of the process that it stands for.
        let handle = found::handle(process.pid()).ok()?;
        process.locked_files(found::LOCK).first()?;
        let launch = process.launch_spec()?;
        let file = launch.args.iter().skip_while(|word| *word != "--config").nth(1)?;
        let file = launch.working_dir.join(file);
        let folder = file.parent()?.to_owned();
        let lock = folder.parent()?.join(args::LOCK);
        host::is_same_file(&lock, &dir.map_or(lock.clone(), |dir| dir.join(args::LOCK))).then_some(())?;
        let keys: BTreeMap<_, _> = parse_properties(&host::read_config_file(&file).ok()?)
            .ok()?
            .into_iter()
            .collect();
        let id = keys.get("node.id")?.parse().ok()?;
        let node = if keys.get("process.roles")? == "broker" {
            Node::broker(id)
        } else {
            Node::controller(id)
        };
        Some((
            node,
            Running {
                handle,
                launch,
                folder,
                keys,
            },
        ))
    };
    Process::all().into_iter().filter_map(of).collect()
}

impl Processes {
    /// Those of the cluster that answered, and no others.
    pub fn of(
        dir: Option<&Path>,
        cluster_id: &str,
        mut wanted: impl Iterator<Item = Node>,
    ) -> Result<Self, Failure> {
        let is_of_it =
            |(_, it): &(Node, Running)| it.keys.get("cluster.id").is_some_and(|id| id == cluster_id);
        let found: BTreeMap<Node, Running> = running(dir).into_iter().filter(is_of_it).collect();
        let Some(missing) = wanted.find(|node| !found.contains_key(node)) else {
            return Ok(Self(found));
        };
        let place = dir.map_or("of this user on this machine".to_owned(), |dir| {
            format!("in {}", dir.display())
        });
        Err(Failure::Usage(vec![format!(
            "{missing} of cluster {cluster_id} is no process of a `millrace up` {place}; say how nodes are stopped and started, \
             with --hook or --pods"
        )]))
    }

    pub async fn strike(&self, blow: Blow, nodes: &[Node]) -> Result<(), Failure> {
        let signal = match blow {
            Blow::Kill => Signal::KILL,
            Blow::Term => Signal::TERM,
            Blow::Pause => Signal::STOP,
        };
        for node in nodes {
            self.0[node]
                .signal(signal)
                .map_err(|error| Failure::machine(&format!("{node} cannot be signalled"), &error))?;
        }
        for node in nodes.iter().filter(|_| blow != Blow::Pause) {
            self.0[node]
                .ended()
                .await
                .map_err(|error| Failure::machine(&format!("{node} cannot be watched"), &error))?;
        }
        Ok(())
    }

    pub async fn bring_back(&mut self, blow: Blow, node: Node) -> Result<(), Failure> {
        let running = self.0.get_mut(&node).expect("only who was found is hit");
        let back = match blow {
            Blow::Pause => running.signal(Signal::CONT),
            Blow::Kill | Blow::Term => running.begin_again().await,
        };
        back.map_err(|error| Failure::machine(&format!("{node} cannot be brought back"), &error))
    }
}

impl Running {
    fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(pidfd_send_signal(&self.handle, signal)?)
    }

    async fn ended(&self) -> io::Result<()> {
        let handle = self.handle.try_clone()?;
        Ok(tokio::task::spawn_blocking(move || found::await_end(&handle)).await??)
    }

    /// It outlives this command, and Ctrl-C here does not reach it.
    async fn begin_again(&mut self) -> io::Result<()> {
        self.ended().await?;
        let (launch, log) = (
            &self.launch,
            OsDisk.open(&self.folder.join(plan::LOG), OpenMode::CreateOrWrite)?,
        );
        let child = Command::new(&launch.program)
            .args(&launch.args)
            .env_clear()
            .envs(launch.env.iter().cloned())
            .current_dir(&launch.working_dir)
            .stdin(Stdio::null())
            .stdout(nodes::appending(log.as_ref())?)
            .stderr(nodes::appending(log.as_ref())?)
            .process_group(0)
            .spawn()?;
        self.handle = found::handle(
            child
                .id()
                .ok_or_else(|| io::Error::other("it has no process id"))?,
        )?;
        Ok(())
    }
}
