//! Who may touch the machine: clocks, entropy, files, threads, async. What only tests contain is free.

use crate::source::{Tree, lines_with};

/// Crates that decide and never do.
const PURE: &[&str] = &[
    "proto/ids/src",
    "proto/metadata/src",
    "controller/core/src",
    "broker/records/src",
    "broker/core/src",
];

/// Crates without an event loop of their own: the pure ones, and those that answer before they return.
const WITHOUT_ASYNC: &[&str] = &[
    "proto/ids/src",
    "proto/metadata/src",
    "proto/host/src",
    "controller/core/src",
    "broker/core/src",
    "proto/wire/src",
    "broker/log/src",
    "broker/records/src",
];

/// Everything that ships, `host` excepted.
const OUTSIDE_HOST: &[&str] = &[
    "proto/src",
    "proto/ids/src",
    "proto/metadata/src",
    "proto/observe/src",
    "controller/src",
    "controller/core/src",
    "broker/src",
    "broker/core/src",
    "proto/wire/src",
    "broker/log/src",
    "broker/records/src",
    "deploy/cli/src",
];

/// Names that would let the machine, its clock or chance into a decision.
const IMPURE: &[&str] = &[
    "HashMap",
    "HashSet",
    "RandomState",
    "f32",
    "f64",
    "tokio",
    "async",
    "Instant",
    "SystemTime",
    "std::fs",
    "std::io",
    "std::net",
    "std::env",
    "std::thread",
    "std::process",
    "getrandom",
    "rand",
];

/// Kafka's quotas are numbers with a fraction: these files carry them and hold them against bounds. Nothing is computed there that
/// nodes could compute differently.
const FLOATS_ALLOWED: &[&str] = &[
    "proto/metadata/src/security/quota.rs",
    "proto/metadata/src/codec/messages.rs",
    "controller/core/src/security/alter_client_quotas.rs",
];

/// Files and clocks under each name that reaches them.
const HOST_APIS: &[&str] = &[
    "std::fs",
    "tokio::fs",
    "Instant::now",
    "SystemTime::now",
    "UNIX_EPOCH",
];

fn find_names(tree: &Tree, dirs: &[&str], names: &[&str], reason: &str) -> Vec<String> {
    let mut violations = Vec::new();
    for file in tree.rust_below(dirs) {
        for name in names {
            for line in lines_with(&file.shipped, name) {
                violations.push(format!("{}:{line}: {name} {reason}", file.path));
            }
        }
    }
    violations
}

/// Complaints about impure names in pure crates, one a line of code.
pub fn impure_names(tree: &Tree) -> Vec<String> {
    let mut violations = find_names(tree, PURE, IMPURE, "has no place in a pure crate");
    let carries = |violation: &String| FLOATS_ALLOWED.iter().any(|file| violation.starts_with(file));
    violations.retain(|violation| !(carries(violation) && violation.contains(": f64 ")));
    let location = |violation: &str| violation.split(": ").next().unwrap_or_default().to_owned();
    violations.sort();
    violations.dedup_by_key(|violation| location(violation));
    violations
}

/// Complaints about `async` outside the shells.
pub fn async_outside_shells(tree: &Tree) -> Vec<String> {
    find_names(tree, WITHOUT_ASYNC, &["async", ".await"], "belongs to the shells")
}

/// Complaints about files and clocks named outside `host`.
pub fn host_apis_outside_host(tree: &Tree) -> Vec<String> {
    find_names(tree, OUTSIDE_HOST, HOST_APIS, "belongs to host")
}
