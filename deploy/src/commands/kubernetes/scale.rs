//! `kubernetes scale`: takes a node out of its cluster before a scale-down takes its pod, and back in if the pod returns. It is a
//! container of its own, so that what serves clients has no way to Kubernetes; the node's preStop hook, `kubernetes leave`, waits
//! for it.
//!
//! Must not: hold up a pod that goes for another reason. Zero replicas stop a cluster, and empty nothing.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use host::{Disk as _, OsDisk, replace_file};
use millrace_proto::v1::VoterChange;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

use super::api::{Api, ApiError};
use super::places::{place_of, replicas_of};
use crate::address::Address;
use crate::cluster::again::Again;
use crate::cluster::ask::{self, BrokerView};
use crate::cluster::client::Client;
use crate::cluster::voters;
use crate::commands::options::Bootstrap;
use crate::moves::drain;
use crate::moves::mover::Pace;
use crate::moves::picture::Picture;
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::tell;

/// Where the hook calls, inside of the pod. The node may go when the connection ends.
const DOOR: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 9405);
const PAUSE: Duration = Duration::from_secs(1);
/// How long a pod that goes waits for Kubernetes to say why.
const PATIENCE: Duration = Duration::from_secs(20);

/// Options of `scale`.
#[derive(Debug, Args)]
pub struct ScaleArgs {
    /// The node's pod. A broker's node.id is its ordinal.
    #[arg(long, value_name = "NAME")]
    pod: String,
    /// A file on its volume that is there from a scale-down until the node is back.
    #[arg(long, value_name = "FILE")]
    mark: PathBuf,
    /// The node is the controller of this node.id.
    #[arg(long, value_name = "ID", requires = "controllers")]
    controller: Option<i32>,
    /// Where controllers are asked.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    controllers: Vec<Address>,
    #[command(flatten)]
    bootstrap: Bootstrap,
    #[command(flatten)]
    pace: Pace,
}

/// The hook. Where nobody listens, all is done or nothing can be.
pub async fn until_let_go() {
    if let Ok(mut door) = TcpStream::connect(DOOR).await {
        // However it ends.
        let _ = door.read(&mut [0]).await;
    }
}

/// Stays until the pod goes.
pub async fn run(api: &impl Api, args: &ScaleArgs, interrupt: &mut Interrupt) -> Result<(), Failure> {
    let (set, ordinal) = place_of(&args.pod).map_err(|why| Failure::Usage(vec![why]))?;
    let door = TcpListener::bind(DOOR).await;
    let door = door.map_err(|error| Failure::machine(&format!("port {}", DOOR.1), &error))?;
    let pod = Pod { args, set, ordinal };
    loop {
        let staying = async {
            pod.come_back(api).await;
            std::future::pending().await
        };
        let hook = tokio::select! {
            // It also runs when only the node's container is started anew.
            hook = door.accept() => Some(hook),
            () = interrupt.next() => None,
            () = staying => None,
        };
        pod.go(api).await;
        if hook.is_none() {
            return Ok(());
        }
    }
}

/// How many pods stay, if this one is not among them.
pub async fn scaled_down(api: &impl Api, set: &str, ordinal: i32) -> Result<Option<i32>, ApiError> {
    match replicas_of(api, set).await {
        Ok(replicas) => Ok((1..=ordinal).contains(&replicas).then_some(replicas)),
        // The release is being deleted.
        Err(why) if why.is_denied() => Ok(None),
        Err(why) => Err(why),
    }
}

/// The brokers of a StatefulSet that go, the highest first, and the one whose pod drains them all: the lowest that runs.
pub fn leaving(brokers: &[BrokerView], set: &str, replicas: i32) -> (Vec<i32>, Option<i32>) {
    let goes = |broker: &&BrokerView| {
        replicas <= broker.id && broker.endpoint.starts_with(&format!("{set}-{}.", broker.id))
    };
    let all = || brokers.iter().filter(goes);
    let drainer = all().min_by_key(|broker| (broker.fenced, broker.id));
    (
        all().rev().map(|broker| broker.id).collect(),
        drainer.map(|broker| broker.id),
    )
}

struct Pod<'a> {
    args: &'a ScaleArgs,
    set: &'a str,
    ordinal: i32,
}

impl Pod<'_> {
    /// Returns when the node may stop. One that cannot be drained goes on serving, until the pod is wanted again or killed.
    async fn go(&self, api: &impl Api) {
        let look = async || scaled_down(api, self.set, self.ordinal).await;
        let mut seen = Again::every(PAUSE)
            .within(PATIENCE)
            .settled(look, Result::is_err)
            .await;
        while let Ok(Some(replicas)) = seen {
            if let Err(error) = replace_file(&OsDisk, &self.args.mark, &[]) {
                tell(&format!(
                    "{}: {error}; if the pod returns, its node must be taken back by hand",
                    self.args.mark.display()
                ));
            }
            let is_as_before = |now: &Result<Option<i32>, ApiError>| {
                now.as_ref().ok().is_none_or(|now| *now == Some(replicas))
            };
            seen = tokio::select! {
                () = until_done(async || self.leave(replicas).await) => return tell("the node has left its cluster"),
                changed = Again::every(PAUSE).settled(look, is_as_before) => changed,
            };
        }
        if let Err(why) = seen {
            tell(&format!("the pod goes as it is: {why}"));
        }
    }

    async fn leave(&self, replicas: i32) -> Result<(), Failure> {
        if let Some(id) = self.args.controller {
            return self.change_vote(VoterChange::Remove, id).await;
        }
        match leaving(&self.brokers().await?, self.set, replicas) {
            (all, _) if !all.contains(&self.ordinal) => Ok(()),
            (_, Some(other)) if other != self.ordinal => Err(Failure::Refused(format!(
                "the pod {}-{other} drains this broker too, and its log says how far it is",
                self.set
            ))),
            (all, _) => drain::run(&self.args.bootstrap.access()?, &all, self.args.pace)
                .await
                .map(drop),
        }
    }

    /// Undoes what a scale-down did, and nothing that an operator did.
    async fn come_back(&self, api: &impl Api) {
        if !OsDisk.exists(&self.args.mark).unwrap_or(false) {
            return;
        }
        let is_wanted = async || {
            replicas_of(api, self.set)
                .await
                .is_ok_and(|replicas| self.ordinal < replicas)
        };
        Again::every(PAUSE)
            .settled(is_wanted, |is_wanted| !is_wanted)
            .await;
        until_done(async || self.join().await).await;
        match OsDisk.remove_file(&self.args.mark) {
            Ok(()) => tell("the node is back in its cluster"),
            Err(error) => tell(&format!("{}: {error}", self.args.mark.display())),
        }
    }

    async fn join(&self) -> Result<(), Failure> {
        if let Some(id) = self.args.controller {
            return self.change_vote(VoterChange::Add, id).await;
        }
        let access = self.args.bootstrap.access()?;
        let picture = Picture::take(&mut Client::connect(&access).await?).await?;
        match picture
            .brokers
            .get(&self.ordinal)
            .filter(|own| own.access.is_some())
        {
            Some(own) if own.is_open => Ok(()),
            Some(_) => drain::cancel(&access, &[self.ordinal]).await,
            None => Err(Failure::Refused("the broker does not serve yet".to_owned())),
        }
    }

    async fn brokers(&self) -> Result<Vec<BrokerView>, Failure> {
        let mut client = Client::connect(&self.args.bootstrap.access()?).await?;
        Ok(ask::cluster(&mut client).await?.brokers)
    }

    async fn change_vote(&self, change: VoterChange, id: i32) -> Result<(), Failure> {
        // Read each time: certificates are renewed.
        let named = self.args.bootstrap.access()?.to(self.args.controllers.clone());
        voters::insist(Again::every(PAUSE), async || {
            voters::at_controllers(&named, change, id, false).await
        })
        .await
    }
}

async fn until_done(mut work: impl AsyncFnMut() -> Result<(), Failure>) {
    let mut again = Again::every(PAUSE);
    while let Err(failure) = work().await {
        again.after(async || failure.to_string()).await;
    }
}
