//! Shipped code starts tasks and threads only through the `task` crate, which notices their panics.

use crate::source::{Tree, lines_with};

const SHIPPED: &[&str] = &["proto/", "controller/", "broker/", "deploy/"];

const SPAWN_CALLS: &[&str] = &["spawn(", "spawn_blocking(", "spawn_local(", "spawn_on("];

/// Names that start tasks without such a call, or that would disguise Tokio's functions as ours.
const FORBIDDEN: &[&str] = &["JoinSet", "tokio::task;", "tokio::spawn", "thread::spawn"];

/// Returns violations for tasks and threads whose panic could go unnoticed.
pub fn unguarded_spawns(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for file in tree.rust_below(SHIPPED) {
        if !file.path.contains("/src/") || file.path.starts_with("proto/libs/task/") {
            continue;
        }
        for (number, line) in (1..).zip(file.shipped.lines()) {
            if has_unguarded_spawn(line) {
                violations.push(format!("{}:{number}: use the `task` crate", file.path));
            }
        }
    }
    violations
}

fn has_unguarded_spawn(line: &str) -> bool {
    if !line.contains("spawn") && !line.contains("JoinSet") && !line.contains("tokio::task") {
        return false;
    }
    // A scope passes a thread's panic on to its owner. Without an argument, the call starts a process.
    let rest = line
        .replace("tokio::task::spawn", "tokio::spawn")
        .replace("task::spawn", "")
        .replace("scope.spawn", "")
        .replace(".spawn()", "");
    let mut names = SPAWN_CALLS.iter().chain(FORBIDDEN);
    names.any(|name| !lines_with(&rest, name).is_empty())
}
