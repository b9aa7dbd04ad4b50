//! What a controller finds in its metadata directory, and what becomes of it: it goes on with what is whole, begins on what
//! is new, and sets aside what is damaged, but only while the others lead a live quorum without this node. It then learns
//! everything anew, as another incarnation.
//!
//! Every file may be emptied or missing alone. A directory that took part in a quorum is known by any of its traces:
//! `meta.properties` names a cluster only once the floor file is there, and the floor holds the last vote. Must not delete
//! anything.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, Entropy, OpenMode};
use ids::DirectoryId;
use metadata::config::{ControllerSettings, format_host_port};
use parking_lot::Mutex;

use crate::directory::Directory;
use crate::quorum::{self, Addressing, Contacts, Dial, Layout, Opened, Unusable};

/// The metadata log's folder, under Kafka's name for its only partition.
pub const LOG_DIR: &str = "__cluster_metadata-0";
/// What the metadata log must at least hold.
const FLOOR: &str = "metadata.floor";
/// How long the others may take to lead, when all were started together.
const OTHERS_TIME: Duration = Duration::from_secs(60);
/// Pause between two questions whether they do.
const ASK_INTERVAL: Duration = Duration::from_millis(500);

/// Why a directory cannot be started on. The display continues a sentence about the metadata log.
#[derive(Debug)]
pub enum Refused {
    /// It is damaged, and nobody leads that it could learn from.
    Damaged(String),
    /// The log is whole, and nothing says any more to which cluster it belongs.
    OfNoCluster(String),
    /// As the quorum says.
    Unusable(Unusable),
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(why) => write!(
                f,
                "is damaged: {why}; no other controllers lead a live quorum, so it is not set aside by itself. Nothing \
                 was changed. Start the other controllers first; if they are lost for good, move this directory away by \
                 hand and accept what it no longer holds"
            ),
            Self::OfNoCluster(why) => write!(
                f,
                "is whole, but meta.properties does not say to which cluster it belongs: {why}. Set cluster.id to what \
                 the meta.properties of the brokers say, and start again"
            ),
            Self::Unusable(why) => why.fmt(f),
        }
    }
}

impl From<Unusable> for Refused {
    fn from(why: Unusable) -> Self {
        match why {
            Unusable::Damaged(why) => Self::Damaged(why),
            Unusable::Fault(_) => Self::Unusable(why),
        }
    }
}

impl From<io::Error> for Refused {
    fn from(fault: io::Error) -> Self {
        Self::Unusable(Unusable::Fault(fault))
    }
}

/// What the directory holds.
pub enum Found {
    /// What can be started on.
    Whole(Opened),
    /// Less than it promised, and how that is known.
    Damaged(String),
}

/// A directory that a controller begins with.
pub struct Opening<'a> {
    settings: &'a ControllerSettings,
    disk: Arc<dyn Disk>,
    directory: Directory,
    layout: Layout,
    dial: Dial,
    contacts: Contacts,
}

impl<'a> Opening<'a> {
    /// Begins with a directory; `dial` reaches the others.
    pub fn new(
        settings: &'a ControllerSettings,
        disk: Arc<dyn Disk>,
        directory: Directory,
        dial: Dial,
    ) -> Opening<'a> {
        let dir = directory.path();
        let layout = Layout {
            // Beside the folder that it watches over: who removes that one alone is found out.
            floor: dir.join(FLOOR),
            ..Layout::below(&dir.join(LOG_DIR))
        };
        Opening {
            settings,
            disk,
            directory,
            layout,
            dial,
            contacts: contacts(settings),
        }
    }

    /// Looks at everything, and asks the others whether they know better.
    ///
    /// # Errors
    /// [`Refused`], when it cannot be told or waiting does not help.
    pub async fn look(&mut self) -> Result<Found, Refused> {
        let has_floor = has_content(self.disk.as_ref(), &self.layout.floor)?;
        let has_log = has_floor || self.disk.exists(&self.directory.path().join(LOG_DIR))?;
        let unnamed = self.directory.unnamed().filter(|_| has_log);
        let unnamed = unnamed.map(|why| format!("meta.properties does not say whose it is: {why}"));
        let has_cluster = self.directory.cluster_id().is_some();
        match unnamed.clone() {
            // Its own log may name the directory of an only controller.
            Some(why) if !self.contacts.is_alone() || !has_floor => return Ok(Found::Damaged(why)),
            None if has_cluster && !has_floor && self.directory.unnamed().is_none() => {
                return Ok(Found::Damaged("its floor file is gone or empty".into()));
            }
            _ => {}
        }
        let opened = match Opened::once_possible(&self.disk, &self.layout).await {
            Ok(opened) => opened,
            Err(Unusable::Damaged(why)) => return Ok(Found::Damaged(why)),
            Err(why) => return Err(why.into()),
        };
        if !has_cluster && !opened.is_pristine() {
            let why = unnamed.unwrap_or_else(|| "meta.properties names no cluster".into());
            if !self.contacts.is_alone() {
                return Ok(Found::Damaged(why));
            }
            if self.settings.cluster_id.is_none() {
                return Err(Refused::OfNoCluster(why));
            }
        }
        self.be_named_by(&opened)?;
        Ok(match quorum::put_back(&self.asking(), &opened).await {
            None => Found::Whole(opened),
            Some(why) => Found::Damaged(why),
        })
    }

    /// Takes the id that the log gives to the directory of an only controller: `meta.properties` may have lost it, and
    /// nobody else can have promised anything since.
    fn be_named_by(&mut self, opened: &Opened) -> io::Result<()> {
        let named = opened.directory_of_only(self.settings.node_id);
        let named = named.and_then(|named| named.parse().ok()).map(DirectoryId);
        match named {
            Some(id) if self.contacts.is_alone() && id != self.directory.id() => {
                tracing::warn!(directory = %id, "meta.properties had lost the id that the metadata log names");
                self.directory.be_again(id)
            }
            _ => Ok(()),
        }
    }

    /// Waits until the others lead a live quorum without this node.
    ///
    /// # Errors
    /// [`Refused::Damaged`], when they do not in time, or there are none.
    pub async fn wait_for_others(&self, why: &str) -> Result<(), Refused> {
        let asking = self.asking();
        let waiting = async {
            let mut ticks = tokio::time::interval(ASK_INTERVAL);
            while !quorum::others_lead(&asking).await {
                ticks.tick().await;
            }
        };
        let time = if self.contacts.is_alone() {
            Duration::ZERO
        } else {
            OTHERS_TIME
        };
        let waited = tokio::time::timeout(time, waiting).await;
        waited.map_err(|_| Refused::Damaged(why.to_owned()))
    }

    /// Sets everything aside, where it is kept, and begins anew as another incarnation.
    ///
    /// # Errors
    /// [`Refused`].
    pub fn begin_anew(&mut self, entropy: &dyn Entropy) -> Result<Opened, Refused> {
        let (disk, dir) = (self.disk.as_ref(), self.directory.path().to_owned());
        let aside = room_aside(disk, &dir)?;
        // The new id comes first: an empty store under the old one could vote again where it had voted before.
        self.directory.begin_anew(&aside, entropy)?;
        for name in [LOG_DIR, FLOOR] {
            if disk.exists(&dir.join(name))? {
                disk.rename(&dir.join(name), &aside.join(name))?;
            }
        }
        disk.sync_dir(&aside)?;
        disk.sync_dir(&dir)?;
        tracing::warn!(kept_as = %aside.display(), "the damaged metadata log was set aside");
        Ok(Opened::at(&self.disk, &self.layout)?)
    }

    /// Who this node is, from now on.
    ///
    /// # Errors
    /// The disk's.
    pub fn into_addressing(mut self, opened: &Opened) -> Result<Arc<Addressing>, Refused> {
        if let (None, Some(configured)) = (self.directory.cluster_id(), self.settings.cluster_id.as_deref()) {
            self.directory.join(configured)?;
        }
        let founding = self.directory.founding_id().map(str::to_owned);
        // Who took part in a cluster and knows nothing of its founding was founded by a release that drew nothing.
        let founding = founding.or_else(|| (!opened.is_pristine()).then(String::new));
        let (asking, directory) = (&self.settings, Arc::new(Mutex::new(self.directory)));
        let joining = directory.clone();
        let adopt = Box::new(move |cluster_id: &str| joining.lock().join(cluster_id));
        let addressing = addressing(asking, self.contacts, &directory.lock(), adopt).dialling(self.dial);
        let adopt_founding = Box::new(move |founding: &str| directory.lock().go_back_to(founding));
        Ok(Arc::new(addressing.founded(founding, adopt_founding)))
    }

    /// This node, as long as it only asks.
    fn asking(&self) -> Addressing {
        addressing(
            self.settings,
            self.contacts.clone(),
            &self.directory,
            Box::new(|_| Ok(())),
        )
        .dialling(self.dial.clone())
    }
}

fn contacts(settings: &ControllerSettings) -> Contacts {
    let (host, port) = settings.advertised.clone();
    let (voters, servers) = (settings.voters.iter(), settings.bootstrap_servers.iter());
    Contacts {
        own: format_host_port(&host.unwrap_or_else(net::canonical_hostname), port),
        listed: voters
            .map(|voter| (voter.id, format_host_port(&voter.host, voter.port)))
            .collect(),
        servers: servers
            .map(|server| format_host_port(&server.host, server.port))
            .collect(),
        auto_join: settings.auto_join,
    }
}

fn addressing(
    settings: &ControllerSettings,
    contacts: Contacts,
    directory: &Directory,
    adopt: quorum::Adopt,
) -> Addressing {
    Addressing::new(
        settings.node_id,
        directory.id().to_string(),
        contacts,
        directory.cluster_id().map(str::to_owned),
        adopt,
    )
}

fn has_content(disk: &dyn Disk, path: &Path) -> io::Result<bool> {
    Ok(disk.exists(path)? && !disk.open(path, OpenMode::Read)?.is_empty()?)
}

/// A new folder for what is damaged.
fn room_aside(disk: &dyn Disk, dir: &Path) -> io::Result<PathBuf> {
    let mut number = 1;
    loop {
        let aside = dir.join(format!("damaged-{number}"));
        if !disk.exists(&aside)? {
            disk.create_dir_all(&aside)?;
            return Ok(aside);
        }
        number += 1;
    }
}

#[cfg(test)]
mod tests;
