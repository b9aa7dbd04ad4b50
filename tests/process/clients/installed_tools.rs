//! Names all missing tools at once.
#![cfg(feature = "ci")]

use std::process::Command;

use harness::binaries::workspace;
use harness::clients::run;

fn missing_tools(path: &str) -> String {
    let mut command = Command::new("/bin/bash");
    command
        .arg(workspace().join("tests/harness/tools/missing-tools"))
        .env("PATH", path);
    String::from_utf8(run(command, &[]).unwrap()).unwrap()
}

#[test]
fn every_tool_is_installed() {
    let missing = missing_tools(&std::env::var("PATH").unwrap());
    assert!(missing.is_empty(), "these tests need:\n{missing}");
}

#[test]
fn all_missing_tools_are_named() {
    let missing = missing_tools("/nonexistent");
    for tool in ["kcat", "maven", "chromium", "libssl-dev", "micromamba"] {
        assert!(
            missing.lines().any(|line| line == tool),
            "{tool} is not in:\n{missing}"
        );
    }
}
