//! Foreign files on a volume: BC-046.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use interop::kcat;
use tests::cluster::{Cluster, broker};
use tests::queries;
use tests::raw::requests::NewTopic;

/// BC-046: files that a file system or an operator leaves in the root of a volume are ignored.
#[test]
fn foreign_files_in_a_log_dir_are_ignored() {
    let mut cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"one\n").unwrap();
    cluster.terminate(broker(1)).unwrap();
    let data = cluster.data_dir(broker(1)).unwrap();
    // Regression: the last name was parsed as `orders-0`, which then existed twice in one directory.
    for name in ["lost+found", "foo", ".snapshot", "orders-000"] {
        fs::create_dir(data.join(name)).unwrap();
    }
    fs::write(data.join("a stray file"), b"left here").unwrap();
    let mode = |mode| fs::set_permissions(data.join("lost+found"), fs::Permissions::from_mode(mode)).unwrap();
    mode(0o000);

    cluster.start(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();

    let read = kcat::consume(&bootstrap, "orders", 0, 1).unwrap();
    assert_eq!(String::from_utf8(read).unwrap(), "one\n");
    for name in ["lost+found", "foo", ".snapshot", "orders-000", "a stray file"] {
        assert!(data.join(name).exists(), "{name} is gone");
    }
    mode(0o700);
}
