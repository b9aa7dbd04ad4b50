//! Tests of directories whose files are empty or missing.

use std::fs;
use std::net::TcpListener;

use config::NodeConfig;
use host::{OsDisk, OsEntropy};
use tokio::sync::mpsc;

use super::*;
use crate::quorum::RaftNode;
use crate::settings::timing;

/// Returns the settings of controller 101, with peers that listen on `others` but never respond.
pub(super) fn settings(dir: &Path, others: &[TcpListener]) -> ControllerSettings {
    let other = |(id, listener): (i32, &TcpListener)| format!(",{id}@{}", listener.local_addr().unwrap());
    let others: String = (102..).zip(others).map(other).collect();
    let file = format!(
        "process.roles=controller\nnode.id=101\nlog.dirs={}\ncontroller.quorum.voters=101@127.0.0.1:9093{others}\n\
         listeners=CONTROLLER://127.0.0.1:9093\ncontroller.listener.names=CONTROLLER\n",
        dir.display()
    );
    let config = NodeConfig::resolve(Some(&file), &[], &[]).unwrap();
    ControllerSettings::from_config(&config).unwrap()
}

pub(super) fn recovery(settings: &ControllerSettings) -> StartupRecovery<'_> {
    let disk: Arc<dyn Disk> = Arc::new(OsDisk);
    let cluster_id = settings.cluster_id.as_deref();
    let dir = &settings.metadata_dir;
    let directory = MetadataDir::open(disk.clone(), dir, settings.node_id, cluster_id, &OsEntropy).unwrap();
    StartupRecovery::new(settings, disk, directory, quorum::network_dialer(None))
}

fn others() -> [TcpListener; 2] {
    [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap())
}

/// Creates a directory that has been part of a cluster, and returns its ID.
pub(super) async fn initialized_dir(dir: &Path) -> DirectoryId {
    let settings = settings(dir, &[]);
    let mut opening = recovery(&settings);
    let id = opening.directory.id();
    let DirectoryContents::Intact(storage) = opening.inspect().await.unwrap() else {
        panic!("a new directory is not damaged");
    };
    let peers = opening.into_peers(&storage).unwrap();
    let (committed_tx, _committed) = mpsc::unbounded_channel();
    let quorum = RaftNode::start(
        *storage,
        peers,
        timing(&settings),
        Arc::new(OsEntropy),
        committed_tx,
    );
    let (quorum, _) = quorum.await.unwrap();
    quorum.bootstrap().await.unwrap();
    let mut changes = quorum.watch_status();
    while quorum.status().leader_term().is_none() {
        changes.changed().await;
    }
    quorum.stop().await;
    id
}

pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target)
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

fn empty(path: &Path) {
    if path.is_dir() {
        (fs::read_dir(path).unwrap()).for_each(|entry| empty(&entry.unwrap().path()))
    } else {
        drop(fs::File::create(path).unwrap())
    }
}

fn remove(path: &Path) {
    if path.is_dir() {
        fs::remove_dir_all(path).unwrap()
    } else {
        fs::remove_file(path).unwrap()
    }
}

fn keep(_: &Path) {}

/// Tries every combination of intact, empty and missing files in a directory that has voted. The result must never
/// start as new under the old ID.
#[tokio::test(flavor = "multi_thread")]
async fn directory_that_lost_files_is_damaged_or_gets_a_new_id() {
    let (root, others) = (tempfile::tempdir().unwrap(), others());
    let original = root.path().join("original");
    let id = initialized_dir(&original).await;
    let harms: [fn(&Path); 3] = [keep, remove, empty];
    let mut tried = 0;
    for meta in harms {
        for (at, checkpoint) in harms.iter().enumerate() {
            // The store's own tests cover an emptied store with an intact checkpoint.
            let logs = if at == 0 { &harms[..2] } else { &harms[..] };
            for log in logs {
                tried += 1;
                let dir = root.path().join(tried.to_string());
                copy(&original, &dir);
                meta(&dir.join("meta.properties"));
                checkpoint(&dir.join(SYNC_CHECKPOINT_FILE));
                log(&dir.join(LOG_DIR));
                let settings = settings(&dir, &others);
                let mut opening = recovery(&settings);
                let left = fs::read_dir(&dir).unwrap().count();
                match opening.inspect().await.unwrap() {
                    DirectoryContents::Corrupt(_) => assert!(tried > 1, "nothing was harmed"),
                    DirectoryContents::Intact(storage) if storage.is_uninitialized() => {
                        assert_ne!(opening.directory.id(), id, "case {tried}, {left} files");
                    }
                    DirectoryContents::Intact(_) => assert_eq!(tried, 1, "it lost something"),
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_files_are_kept_and_the_directory_gets_a_new_id() {
    let (root, others) = (tempfile::tempdir().unwrap(), others());
    let dir = root.path();
    let id = initialized_dir(dir).await;
    fs::write(dir.join("meta.properties"), "#\nnode.id=1").unwrap();
    let settings = settings(dir, &others);
    let mut opening = recovery(&settings);
    assert!(matches!(
        opening.inspect().await,
        Ok(DirectoryContents::Corrupt(_))
    ));

    let storage = opening.reinitialize(&OsEntropy).unwrap();

    assert!(storage.is_uninitialized());
    assert_ne!(opening.directory.id(), id);
    let backup_dir = dir.join("damaged-1");
    assert_eq!(
        fs::read(backup_dir.join("meta.properties")).unwrap(),
        b"#\nnode.id=1"
    );
    assert!(backup_dir.join(SYNC_CHECKPOINT_FILE).exists() && backup_dir.join(LOG_DIR).exists());
}

/// There is no peer to replicate from or to contradict it, and its own log has its directory ID.
#[tokio::test(flavor = "multi_thread")]
async fn sole_controller_recovers_its_log_once_cluster_id_is_configured() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path();
    let id = initialized_dir(dir).await;
    remove(&dir.join("meta.properties"));
    let mut settings = settings(dir, &[]);
    for _ in 0..2 {
        let error = recovery(&settings).inspect().await.err().unwrap().to_string();
        assert!(error.contains("Set cluster.id to the value"), "{error}");
    }
    settings.cluster_id = Some("AAAAAAAAAAAAAAAAAAAAAw".into());
    let mut opening = recovery(&settings);

    let found = opening.inspect().await;

    assert!(matches!(found, Ok(DirectoryContents::Intact(storage)) if !storage.is_uninitialized()));
    assert_eq!(opening.directory.id(), id);
}
