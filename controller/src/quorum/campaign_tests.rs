//! Who stands for election on which disk. Time is the runtime's own here: a minute passes at once.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, SeededEntropy, SimDisk};
use ids::ControllerId;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::mem_backend::MemMedium;
use super::{Addressing, Contacts, Layout, Opened, Quorum, Timing};

const TIMING: Timing = Timing {
    election_shortest: Duration::from_millis(150),
    election_longest: Duration::from_millis(300),
    snapshot_bytes: u64::MAX,
    snapshot_age: None,
    entries_kept: 3,
};
/// Hundreds of elections would fit in.
const MINUTE: Duration = Duration::from_secs(60);

/// A disk that outlives the members on it.
#[derive(Default)]
struct Site {
    medium: MemMedium,
    disk: SimDisk,
}

struct Member {
    quorum: Arc<Quorum>,
    tasks: Vec<JoinHandle<()>>,
}

impl Site {
    async fn start(&self, directory: &str, voters: &BTreeMap<ControllerId, String>) -> Member {
        let disk: Arc<dyn Disk> = Arc::new(self.disk.clone());
        let latency = || Duration::from_millis(1);
        let layout = Layout::below(Path::new("/metadata"));
        let opened = Opened::in_memory(&self.medium, &disk, &layout, latency).unwrap();
        let adopt = Box::new(|_: &str| Ok(()));
        let (me, cluster_id) = (ControllerId(1), Some("ours".to_owned()));
        let addressing = Addressing::new(
            me,
            directory.into(),
            Contacts::among(voters.clone(), me),
            cluster_id,
            adopt,
        );
        let (told, mut committed) = mpsc::unbounded_channel();
        let entropy = Arc::new(SeededEntropy::new(7));
        let (quorum, _) = Quorum::start(opened, Arc::new(addressing), TIMING, entropy, told)
            .await
            .unwrap();
        let (founder, keeper) = (quorum.clone(), quorum.clone());
        let tasks = vec![
            tokio::spawn(async move { while committed.recv().await.is_some() {} }),
            tokio::spawn(async move { founder.found().await.unwrap() }),
            tokio::spawn(async move { keeper.keep_membership().await }),
        ];
        Member { quorum, tasks }
    }
}

impl Member {
    /// Whether it leads at any time within a minute.
    async fn leads(&self) -> bool {
        let mut changes = self.quorum.changes();
        let leading = async {
            while self.quorum.standing().leads().is_none() {
                changes.next().await;
            }
        };
        tokio::time::timeout(MINUTE, leading).await.is_ok()
    }

    async fn leave(self) {
        self.tasks.iter().for_each(JoinHandle::abort);
        self.quorum.stop().await;
    }
}

fn alone() -> BTreeMap<ControllerId, String> {
    BTreeMap::from([(ControllerId(1), "nowhere".to_owned())])
}

/// The first entries of a quorum that began with one controller say that it is alone. Whoever learns them on a new disk has
/// just these when the others go.
#[tokio::test(start_paused = true)]
async fn a_log_that_gives_the_vote_to_another_disk_makes_no_leader() {
    let site = Site::default();
    let founder = site.start("the old disk", &alone()).await;
    assert!(founder.leads().await);
    founder.leave().await;

    let learner = site.start("a new disk", &alone()).await;
    assert!(!learner.leads().await);
    learner.leave().await;

    let founder = site.start("the old disk", &alone()).await;
    assert!(founder.leads().await, "on its own disk it does");
}

/// Its directory may be a copy from the time when it was alone.
#[tokio::test(start_paused = true)]
async fn one_of_three_does_not_lead_on_a_log_in_which_it_was_alone() {
    let site = Site::default();
    let founder = site.start("disk", &alone()).await;
    assert!(founder.leads().await);
    founder.leave().await;
    // They listen and never answer.
    let silent = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let mut voters = alone();
    for (id, listener) in (2..).zip(&silent) {
        voters.insert(ControllerId(id), listener.local_addr().unwrap().to_string());
    }

    let one = site.start("disk", &voters).await;

    assert!(!one.leads().await);
}
