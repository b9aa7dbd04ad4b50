//! The files that hold metadata are private to the controller's user.
#![cfg(feature = "ci")]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use harness::controllers::{Controllers, eventually};

/// Returns `path` and everything below it.
fn tree(path: &Path) -> Vec<PathBuf> {
    let children = fs::read_dir(path).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = children.flat_map(|entry| tree(&entry.path())).collect();
    paths.push(path.to_owned());
    paths
}

fn accessible_to_others(path: &Path) -> Vec<PathBuf> {
    let is_accessible =
        |path: &PathBuf| fs::metadata(path).is_ok_and(|metadata| metadata.permissions().mode() & 0o077 != 0);
    tree(path).into_iter().filter(is_accessible).collect()
}

#[tokio::test]
async fn new_files_and_those_of_an_earlier_release_are_private() {
    let mut controllers = Controllers::start(1);
    controllers.register(1).await;
    let data = controllers.data_dir(0);
    let (log, damaged) = (data.join("__cluster_metadata-0"), data.join("damaged-3"));
    eventually("a history file", async || {
        (tree(&log.join("history")).len() > 1).then_some(())
    })
    .await;
    assert_eq!(accessible_to_others(&log), [] as [PathBuf; 0]);
    controllers.terminate(0);
    fs::create_dir_all(damaged.join("raft")).unwrap();
    fs::write(damaged.join("raft/db"), "a secret").unwrap();
    for path in tree(&data) {
        fs::set_permissions(path, fs::Permissions::from_mode(0o775)).unwrap();
    }

    controllers.run(0);
    controllers.active().await;

    assert_eq!(accessible_to_others(&log), [] as [PathBuf; 0]);
    assert_eq!(accessible_to_others(&damaged), [] as [PathBuf; 0]);
    assert_eq!(fs::metadata(&data).unwrap().permissions().mode() & 0o777, 0o775);
}
