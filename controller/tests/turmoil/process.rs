//! One simulated controller process: the production quorum, store, transport and driver task, assembled as in `node`,
//! with taps for observations.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use config::{ControllerSettings, NodeConfig};
use controller::disk_space::DiskSpace;
use controller::driver::{DriverOutputs, DriverTask, image_from_snapshot};
use controller::inbox::CommandQueue;
use controller::metrics::ControllerMetrics;
use controller::published::PublishedMetadata;
use controller::quorum::{Committed, PeerRegistry, RaftNode, RaftStorage, server};
use controller_core::driver::Driver;
use controller_core::driver::event::LogPosition;
use controller_core::settings::Settings;
use controller_core::voters::requests::{VoterChange, VoterRequest};
use host::{Clock, Entropy, SeededEntropy, WallMs};
use ids::{ControllerId, Moment};
use metadata::image::Image;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::history::{NodeIndex, Observation};
use crate::invariants::digest;
use crate::net::{dial, incoming};
use crate::node_host::{Host, NodeCommand, TIMING, World, id};
use crate::{clients, streams};

/// The time that a process takes to restart.
const RESTART: Duration = Duration::from_millis(20);

/// Runs and restarts a controller until its host crashes.
pub async fn run(world: Arc<World>, node: NodeIndex) -> turmoil::Result {
    loop {
        let process = match Process::start(&world, node).await {
            Ok(process) => process,
            Err(reason) => {
                world.record(Observation::Crashed { node, reason });
                return Ok(());
            }
        };
        match process.run_until_exit().await {
            Ok(()) => sleep(RESTART).await,
            Err(reason) => {
                world.record(Observation::Crashed { node, reason });
                return Ok(());
            }
        }
    }
}

/// Sleeps in simulated time.
pub async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}

/// The clocks of a simulated machine.
struct SimulatedClock(Instant);

impl Clock for SimulatedClock {
    fn now(&self) -> Moment {
        Moment::from_nanos(u64::try_from(self.0.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn wall(&self) -> WallMs {
        WallMs(1_700_000_000_000 + i64::try_from(self.0.elapsed().as_millis()).unwrap_or(0))
    }
}

struct Process {
    world: Arc<World>,
    node: NodeIndex,
    quorum: Arc<RaftNode>,
    commands: mpsc::UnboundedReceiver<NodeCommand>,
    stop: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
    /// Receives the name of a critical task that exits.
    task_exits: mpsc::UnboundedReceiver<&'static str>,
}

impl Process {
    async fn start(world: &Arc<World>, node: NodeIndex) -> Result<Process, String> {
        let (incarnation, medium) = {
            let mut host = world.hosts[node].lock();
            host.incarnations += 1;
            (host.incarnations, host.medium.clone())
        };
        let seed = streams::seed_for(
            world.seed,
            streams::PROCESS,
            (node as u64) << 32 | u64::from(incarnation),
        );
        let latency = {
            let (world, rng) = (world.clone(), SeededEntropy::new(seed ^ 1));
            move || Duration::from_millis((1 + rng.below(3)) * world.slowness[node].load(Ordering::Relaxed))
        };
        let disk = world.disk(node);
        let opened = RaftStorage::in_memory(&medium, &disk, &Host::layout(), latency);
        let opened = opened.map_err(|reason| format!("its log is {reason}"))?;
        let (committed, committed_rx) = mpsc::unbounded_channel();
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(seed));
        let (quorum, snapshot) =
            RaftNode::start(opened, peer_registry(world, node), TIMING, entropy, committed)
                .await
                .map_err(|fault| fault.to_string())?;
        let (position, image) = match snapshot {
            None => (0, Image::default()),
            Some((position, contents)) => (position, image_from_snapshot(contents)?),
        };
        world.record(Observation::Started {
            node,
            incarnation,
            position,
        });
        let (command_tx, commands) = mpsc::unbounded_channel();
        world.hosts[node].lock().commands = Some(command_tx);
        let (exit_tx, task_exits) = mpsc::unbounded_channel();
        let (stop, stopped) = watch::channel(false);
        let parts = Components {
            world: world.clone(),
            node,
            incarnation,
            quorum: quorum.clone(),
        };
        let mut tasks = vec![
            parts
                .serve(stopped, exit_tx.clone())
                .await
                .map_err(|fault| fault.to_string())?,
        ];
        tasks.extend(parts.spawn_background_tasks());
        tasks.extend(parts.drive(image, LogPosition(position), committed_rx, exit_tx));
        Ok(Process {
            world: world.clone(),
            node,
            quorum,
            commands,
            stop,
            tasks,
            task_exits,
        })
    }

    /// Runs until a restart is requested.
    ///
    /// # Errors
    /// The reason why the process exited by itself.
    async fn run_until_exit(mut self) -> Result<(), String> {
        loop {
            tokio::select! {
                biased;
                reason = self.quorum.wait_for_failure() => return Err(reason),
                Some(what) = self.task_exits.recv() => return Err(format!("{what} ended")),
                Some(command) = self.commands.recv() => match command {
                    NodeCommand::TransferLeadership => {
                        self.quorum.transfer_leadership(Duration::from_millis(250)).await;
                    }
                    NodeCommand::Snapshot => self.quorum.take_snapshot().await,
                    NodeCommand::GracefulRestart => {
                        self.quorum.withdraw_from_elections();
                        self.quorum.transfer_leadership(Duration::from_millis(250)).await;
                        break;
                    }
                    NodeCommand::RestartInPlace => break,
                    NodeCommand::ChangeVoter(change, node) => self.change_voter(change, node),
                },
            }
        }
        self.stop().await;
        Ok(())
    }

    fn change_voter(&mut self, change: VoterChange, node: NodeIndex) {
        let quorum = self.quorum.clone();
        let request = VoterRequest {
            change,
            controller: ControllerId(id(node)),
            directory: None,
        };
        // The outcome shows in the log.
        self.tasks.push(tokio::spawn(async move {
            drop(quorum.change_voter(&request, false).await)
        }));
    }

    async fn stop(self) {
        self.stop.send_replace(true);
        self.tasks.iter().for_each(JoinHandle::abort);
        self.quorum.stop().await;
        let mut host = self.world.hosts[self.node].lock();
        host.commands = None;
        host.status = Default::default();
    }
}

fn peer_registry(world: &Arc<World>, node: NodeIndex) -> Arc<PeerRegistry> {
    let (directory, cluster_id) = {
        let host = world.hosts[node].lock();
        (host.directory.clone(), host.cluster_id.clone())
    };
    let joined = world.clone();
    let adopt = Box::new(move |cluster_id: &str| joined.join(node, cluster_id));
    let peers = PeerRegistry::new(
        ControllerId(id(node)),
        directory,
        world.quorum_config(node),
        cluster_id,
        adopt,
    );
    Arc::new(peers.with_dialer(dial()))
}

/// Returns the settings of a simulated controller.
pub fn settings(cluster_id: String) -> Settings {
    let file = "process.roles=controller\nnode.id=101\nlog.dirs=/metadata\n\
        controller.quorum.voters=101@localhost:9093\nlisteners=CONTROLLER://localhost:9093\n\
        controller.listener.names=CONTROLLER\n";
    let node = NodeConfig::resolve(Some(file), &[], &[]).expect("the file is right");
    let config = ControllerSettings::from_config(&node).expect("the file is right");
    Settings::from_config(cluster_id, &config, Arc::new(node))
}

struct Components {
    world: Arc<World>,
    node: NodeIndex,
    incarnation: u32,
    quorum: Arc<RaftNode>,
}

/// Reports that a task exited, including by a panic.
struct ExitGuard(&'static str, mpsc::UnboundedSender<&'static str>);

impl Drop for ExitGuard {
    fn drop(&mut self) {
        // The receiver is gone during a graceful shutdown.
        let _ = self.1.send(self.0);
    }
}

impl Components {
    async fn serve(
        &self,
        mut stopped: watch::Receiver<bool>,
        exit_tx: mpsc::UnboundedSender<&'static str>,
    ) -> io::Result<JoinHandle<()>> {
        let port = self.world.hosts[self.node].lock().port;
        let serving = tonic::transport::Server::builder()
            .add_service(server(self.quorum.clone()))
            .serve_with_incoming_shutdown(incoming(port).await?, async move {
                // A closed channel means that the process was dropped.
                let _ = stopped.wait_for(|stop| *stop).await;
            });
        Ok(tokio::spawn(async move {
            let _guard = ExitGuard("the listener", exit_tx);
            serving.await.expect("nothing hurts a simulated listener");
        }))
    }

    fn spawn_background_tasks(&self) -> Vec<JoinHandle<()>> {
        let [bootstrapper, maintainer, snapshots, seen] = [(); 4].map(|()| self.quorum.clone());
        let (world, node) = (self.world.clone(), self.node);
        vec![
            tokio::spawn(async move { bootstrapper.bootstrap().await.expect("the disk takes the id") }),
            tokio::spawn(async move { maintainer.maintain_membership().await }),
            tokio::spawn(async move { snapshots.run_snapshot_policy().await }),
            tokio::spawn(watch_leadership(world, node, seen)),
        ]
    }

    fn drive(
        &self,
        image: Image,
        position: LogPosition,
        committed_rx: mpsc::UnboundedReceiver<Committed>,
        exit_tx: mpsc::UnboundedSender<&'static str>,
    ) -> Vec<JoinHandle<()>> {
        let clock: Arc<dyn Clock> = Arc::new(SimulatedClock(Instant::now()));
        let (active, is_active) = watch::channel(None);
        let (_, space) = watch::channel(DiskSpace::Enough);
        let (inbox, inputs) = CommandQueue::new(clock.clone(), is_active, space);
        let published = Arc::new(PublishedMetadata::new(image.clone()));
        let outputs = DriverOutputs {
            super_users: net::SuperUsers::of(&[]),
            suspected_brokers: Arc::default(),
            lease_waiters: Arc::default(),
            balancer: Default::default(),
            published: published.clone(),
            history: controller::history::History::default(),
            active,
            quarantine: Arc::new(Mutex::new(None)),
            metrics: ControllerMetrics::new(clock.clone()),
        };
        let (passing, committed) = mpsc::unbounded_channel();
        let quorum = self.quorum.clone();
        let driving = async move {
            let _guard = ExitGuard("the driver", exit_tx);
            let settings = settings(quorum.peers().wait_for_cluster_id().await);
            let driver = Driver::new(settings, image, position);
            DriverTask::new(driver, quorum, clock, outputs)
                .run(committed, inputs)
                .await;
        };
        vec![
            tokio::spawn(driving),
            tokio::spawn(tap(
                self.world.clone(),
                self.node,
                self.incarnation,
                committed_rx,
                passing,
            )),
            tokio::spawn(watch_images(
                self.world.clone(),
                self.node,
                self.incarnation,
                published,
            )),
            tokio::spawn(clients::run(
                self.world.clone(),
                self.node,
                self.incarnation,
                inbox,
            )),
        ]
    }
}

/// Records every committed entry and forwards it to the driver.
async fn tap(
    world: Arc<World>,
    node: NodeIndex,
    incarnation: u32,
    mut committed_rx: mpsc::UnboundedReceiver<Committed>,
    driver: mpsc::UnboundedSender<Committed>,
) {
    while let Some(committed) = committed_rx.recv().await {
        match &committed {
            Committed::Entry {
                position,
                term,
                batch,
            } => {
                let (durable_on, needed) = world.on_apply(*position, *term);
                world.record(Observation::Applied {
                    node,
                    incarnation,
                    position: *position,
                    term: *term,
                    batch: batch.clone(),
                    durable_on,
                    needed,
                });
            }
            Committed::SnapshotInstalled { position, .. } => {
                world.installs.fetch_add(1, Ordering::Relaxed);
                let position = *position;
                world.record(Observation::SnapshotInstalled {
                    node,
                    incarnation,
                    position,
                });
            }
            Committed::CaptureSnapshot(_) => {}
        }
        if driver.send(committed).is_err() {
            return;
        }
    }
}

async fn watch_images(
    world: Arc<World>,
    node: NodeIndex,
    incarnation: u32,
    published: Arc<PublishedMetadata>,
) {
    let mut updates = published.updates();
    loop {
        updates.borrow_and_update();
        let image = published.image();
        let next_offset = image.next_offset.0;
        world.hosts[node].lock().status.end = Some(next_offset);
        world.record(Observation::Published {
            node,
            incarnation,
            next_offset,
            digest: digest(&image),
        });
        if updates.changed().await.is_err() {
            return;
        }
    }
}

async fn watch_leadership(world: Arc<World>, node: NodeIndex, quorum: Arc<RaftNode>) {
    let mut changes = quorum.watch_status();
    let mut led = None;
    loop {
        let leads = quorum.status().leader_term().map(|term| term.0);
        let members = quorum
            .member_statuses()
            .into_iter()
            .filter(|member| member.is_voter);
        let voters = members.map(|member| member.directory).collect();
        let log = {
            let mut host = world.hosts[node].lock();
            host.status.leads = leads;
            host.status.voters = voters;
            host.log()
        };
        if let Some(term) = leads.filter(|_| led != leads) {
            world.record(Observation::BecameLeader { node, term, log });
        }
        led = leads;
        changes.changed().await;
    }
}
