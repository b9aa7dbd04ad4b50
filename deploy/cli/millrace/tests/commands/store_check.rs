//! Runs `store check` against a directory.

use std::fs;
use std::process::{Command, Output};

use super::{err, json, out};

fn check(args: &[&str], variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
    command.env_clear().envs(variables.iter().copied());
    command.args(["store", "check"]).args(args).output().unwrap()
}

/// A broker pod has the store's variables, but no file and no node ID.
#[test]
fn variables_are_enough_and_only_the_test_objects_are_deleted() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("identity"), "kept").unwrap();
    let url = format!("file://{}", root.path().display());

    let output = check(&["--json"], &[("MILLRACE_CONF_OBJECT_STORE_URL", &url)]);

    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    let report = json(&output);
    assert_eq!(report["url"], url);
    assert_eq!(report["usable"], true);
    let statuses: Vec<_> = report["checks"]
        .as_array()
        .unwrap()
        .iter()
        .map(|check| &check["status"])
        .collect();
    assert_eq!(statuses, ["passed"; 8]);
    assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
    assert!(root.path().join("identity").exists());
}

#[test]
fn store_that_rejects_writes_exits_with_1() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("checks"), "not a folder").unwrap();
    let config = root.path().join("server.properties");
    let text = format!(
        "process.roles=broker\nnode.id=1\nobject.store.url=file://{}",
        root.path().display()
    );
    fs::write(&config, text).unwrap();

    let output = check(&["--config", config.to_str().unwrap()], &[]);

    assert_eq!(output.status.code(), Some(1), "{}", err(&output));
    assert!(out(&output).contains("cannot be used for tiered storage"));
    assert!(err(&output).starts_with("millrace: put: "));
}

#[test]
fn missing_or_invalid_url_exits_with_2() {
    for (args, next_step) in [
        (&[][..], "--config"),
        (&["--set", "object.store.url=bucket"], "s3://BUCKET"),
    ] {
        let output = check(args, &[]);
        assert_eq!(output.status.code(), Some(2));
        assert!(err(&output).contains(next_step), "{}", err(&output));
    }
}
