//! Tests of the directory store on the real file system.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use config::StoreLocation;
use proptest::prelude::*;
use tempfile::TempDir;

use super::listing;
use crate::Store;
use crate::StoreErrorKind::{AlreadyExists, Denied, NotFound, Unavailable};

fn open() -> (TempDir, PathBuf, Store) {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("new/store");
    let store = Store::open(&StoreLocation::Directory(root.clone())).unwrap();
    (folder, root, store)
}

fn touch(path: &Path) -> File {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    File::create(path).unwrap()
}

#[tokio::test]
async fn get_returns_the_part_of_the_range_that_exists() {
    let (_folder, _, store) = open();
    store.put("a/b", vec!["old".into()]).await.unwrap();
    store.put("a/b", vec!["012".into(), "345".into()]).await.unwrap();

    assert_eq!(store.get("a/b", 2..4).await.unwrap(), "23");
    assert_eq!(store.get("a/b", 4..u64::MAX).await.unwrap(), "45");
    assert_eq!(store.get("a/b", 7..9).await.unwrap(), "");
    assert_eq!(store.get("a/c", 0..9).await.unwrap_err().kind, NotFound);
}

#[tokio::test]
async fn create_keeps_the_first_object_and_no_temporary_file() {
    let (_folder, root, store) = open();
    store.create("identity", "first".into()).await.unwrap();

    assert_eq!(
        store.create("identity", "second".into()).await.unwrap_err().kind,
        AlreadyExists
    );
    assert_eq!(store.get("identity", 0..9).await.unwrap(), "first");
    assert_eq!(fs::read_dir(root).unwrap().count(), 1);
}

#[tokio::test]
async fn delete_accepts_missing_keys_and_removes_empty_folders() {
    let (_folder, root, store) = open();
    for key in ["topics/a/0/x", "topics/b/0/x", "topics/file"] {
        touch(&root.join(key));
    }
    store
        .delete(&["missing/x".into(), "topics/a/0/x".into()])
        .await
        .unwrap();

    assert_eq!(store.list_folders("topics/").await.unwrap(), ["b"]);
}

#[tokio::test]
async fn a_file_that_cannot_be_deleted_keeps_no_other() {
    let (_folder, root, store) = open();
    touch(&root.join("a/folder/x"));
    touch(&root.join("a/file"));

    let undeleted = store
        .delete_each(&["a/folder".into(), "a/file".into()])
        .await
        .unwrap();

    assert_eq!((undeleted.len(), undeleted[0].0.as_str()), (1, "a/folder"));
    assert!(!root.join("a/file").exists());
}

#[tokio::test]
async fn vanished_root_is_unavailable_and_is_not_recreated() {
    let (_folder, root, store) = open();
    fs::remove_dir(&root).unwrap();

    assert_eq!(store.put("a/b", vec![]).await.unwrap_err().kind, Unavailable);
    assert_eq!(store.get("a/b", 0..1).await.unwrap_err().kind, Unavailable);
    assert_eq!(store.list("a/", None, 1).await.unwrap_err().kind, Unavailable);
    assert_eq!(store.delete(&["a/b".into()]).await.unwrap_err().kind, Unavailable);
    assert!(!root.exists());
}

#[tokio::test]
async fn listing_removes_a_temporary_file_only_after_its_writer_is_gone() {
    let (_folder, root, store) = open();
    let temporary = root.join("topics/a/x#1.millrace-upload");
    let writer = touch(&temporary);
    writer.lock().unwrap();
    assert_eq!(store.list("topics/", None, 9).await, Ok(vec![]));
    assert!(temporary.exists());

    drop(writer);
    assert_eq!(store.list("topics/", None, 9).await, Ok(vec![]));
    assert_eq!(fs::read_dir(root).unwrap().count(), 0);
}

#[tokio::test]
async fn writes_survive_concurrent_cleanup_of_their_folder() {
    let (_folder, _, store) = open();
    let write_and_delete = async |key: &str| {
        for _ in 0..30 {
            store.create(key, "x".into()).await.unwrap();
            assert!(store.list("a/", None, 9).await.unwrap().contains(&key.to_owned()));
            store.delete(&[key.to_owned()]).await.unwrap();
        }
    };
    tokio::join!(
        write_and_delete("a/b/1"),
        write_and_delete("a/b/2"),
        write_and_delete("a/c/3")
    );
}

#[tokio::test]
async fn key_cannot_leave_the_root() {
    let (folder, _, store) = open();
    let absolute = folder.path().join("outside").display().to_string();

    assert_eq!(store.put("../outside", vec![]).await.unwrap_err().kind, Denied);
    assert_eq!(store.delete(&[absolute]).await.unwrap_err().kind, Denied);
    assert_eq!(store.list("../", None, 1).await.unwrap_err().kind, Denied);
}

proptest! {
    /// `-` sorts before `/` and `0` after it, so sorting each folder by plain names would fail.
    #[test]
    fn listing_equals_a_sorted_set(
        keys in prop::collection::btree_set("([0-]{1,2}/){0,2}[0-]{0,2}x", 0..12),
        empty_folders in prop::collection::vec("([0-]{1,2}/){1,2}", 0..4),
        prefix in "([0-]/)?",
        after in "[0/x-]{0,4}",
        limit in 0..8_usize,
    ) {
        let root = tempfile::tempdir().unwrap();
        for key in &keys {
            touch(&root.path().join(key));
        }
        for folder in empty_folders {
            fs::create_dir_all(root.path().join(folder)).unwrap();
        }
        let matching = keys.into_iter().filter(|key| key.starts_with(&prefix) && after < *key);
        let expected: Vec<_> = matching.take(limit).map(|key| (key, 0)).collect();
        prop_assert_eq!(listing::keys(root.path(), &prefix, &after, limit).unwrap(), expected);
    }
}
