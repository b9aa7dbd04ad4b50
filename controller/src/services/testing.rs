//! What tests of those who look at a desk begin with.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, OsClock, OsDisk, OsEntropy};
use ids::{ControllerId, Term};
use metadata::image::Image;
use observe::{DenialLog, Metrics};
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

use super::desk::Desk;
use crate::inbox::Inbox;
use crate::published::Published;
use crate::quorum::{Addressing, Contacts, Layout, Opened, Quorum, Timing};
use crate::space::Space;

/// The desk of a controller that leads itself.
pub async fn desk(dir: &Path, active: watch::Receiver<Option<Term>>, space: watch::Receiver<Space>) -> Desk {
    let (disk, entropy): (Arc<dyn Disk>, _) = (Arc::new(OsDisk), Arc::new(OsEntropy));
    let voters = BTreeMap::from([(ControllerId(1), "127.0.0.1:1".to_owned())]);
    let voters = Contacts::among(voters, ControllerId(1));
    let addressing = Addressing::new(ControllerId(1), "disk".into(), voters, None, Box::new(|_| Ok(())));
    let timing = Timing {
        election_shortest: Duration::from_millis(150),
        election_longest: Duration::from_millis(300),
        snapshot_bytes: u64::MAX,
        snapshot_age: None,
        entries_kept: 3,
    };
    let opened = Opened::at(&disk, &Layout::below(dir)).unwrap();
    let (committed, mut told) = mpsc::unbounded_channel();
    // The core ends when nobody takes what it commits.
    tokio::spawn(async move { while told.recv().await.is_some() {} });
    let starting = Quorum::start(opened, Arc::new(addressing), timing, entropy.clone(), committed);
    let (quorum, _) = starting.await.unwrap();
    quorum.found().await.unwrap();
    let mut changes = quorum.changes();
    // It leads a moment before its founding is committed, and is not ready until then.
    while quorum.standing().leads().is_none() || quorum.lack().is_some() {
        changes.next().await;
    }
    let clock = Arc::new(OsClock::new());
    Desk {
        doubted: Arc::default(),
        denials: Arc::new(DenialLog::new(&Metrics::new(clock.clone()), clock.clone())),
        inbox: Inbox::new(clock.clone(), active, space).0,
        published: Arc::new(Published::new(Image::default())),
        history: crate::history::History::default(),
        quorum,
        entropy,
        clock,
        quarantine: Arc::new(Mutex::new(None)),
        progress_interval: Duration::from_secs(1),
        held: Vec::new(),
        observers: Mutex::default(),
        strangers: Mutex::default(),
    }
}
