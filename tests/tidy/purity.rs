//! Restricts which crates may use clocks, randomness, files, threads and async. Test code is exempt.

use crate::source::{Tree, lines_with};

/// Crates that only compute and do no I/O.
const PURE: &[&str] = &[
    "proto/libs/ids/src",
    "proto/metadata/src",
    "proto/libs/config/src",
    "proto/metadata-history/src",
    "proto/findings/src",
    "controller/core/src",
    "controller/planner/src",
    "broker/core/src",
    "broker/coordinator/core/src",
    "broker/coordinator/shard/src",
    "broker/groups/core/src",
    "broker/mirrors/core/src",
    "broker/remote-log/core/src",
    "broker/schema-registry/core/src",
    "broker/schema-registry/formats/src",
    "broker/share-groups/core/src",
    "broker/transactions/core/src",
];

/// Crates that do I/O without an event loop.
const SYNCHRONOUS: &[&str] = &[
    "proto/libs/host/src",
    "proto/kafka/wire/src",
    "broker/local-log/src",
];

/// The simulator replaces the object store's client as a whole, and examples are not shipped.
const MAY_USE_HOST_APIS: &[&str] = &[
    "broker/remote-log/object-store-client/",
    "broker/local-log/examples/",
];

/// The shipped code outside `host`.
const OUTSIDE_HOST: &[&str] = &[
    "proto/grpc/src",
    "proto/libs/ids/src",
    "proto/metadata/src",
    "proto/libs/config/src",
    "proto/metadata-history/src",
    "proto/findings/src",
    "proto/libs/observe/src",
    "proto/libs/audit/src",
    "proto/kafka/connection/src",
    "proto/kafka/admin-apis/src",
    "controller/src",
    "controller/core/src",
    "controller/planner/src",
    "proto/kafka/wire/src",
    "broker/",
    "deploy/cli/",
];

/// Names that would make a result depend on the machine, its clock or randomness.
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

/// Kafka's quotas are floats. These files only store them and check their bounds, so nothing is computed that could
/// differ between nodes. Schemas and their data have floats too, which are only converted and compared.
const FLOATS_ALLOWED: &[&str] = &[
    "broker/schema-registry/formats/src/avro/decode.rs",
    "broker/schema-registry/formats/src/avro/float.rs",
    "broker/schema-registry/formats/src/json/number.rs",
    "broker/schema-registry/formats/src/json/read.rs",
    "broker/schema-registry/formats/src/protobuf/decode.rs",
    "broker/schema-registry/formats/src/protobuf/defaults.rs",
    "broker/schema-registry/formats/src/protobuf/encode.rs",
    "broker/schema-registry/formats/src/protobuf/numbers.rs",
    "proto/metadata/src/security/quota.rs",
    "proto/metadata/src/codec/messages.rs",
    "controller/core/src/security/alter_client_quotas.rs",
];

/// All names that give access to files and clocks.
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

/// Returns violations for impure names in pure crates, at most one per line of code.
pub fn impure_names(tree: &Tree) -> Vec<String> {
    let mut violations = find_names(tree, PURE, IMPURE, "has no place in a pure crate");
    let carries = |violation: &String| FLOATS_ALLOWED.iter().any(|file| violation.starts_with(file));
    violations.retain(|violation| {
        !(carries(violation) && (violation.contains(": f64 ") || violation.contains(": f32 ")))
    });
    let location = |violation: &str| violation.split(": ").next().unwrap_or_default().to_owned();
    violations.sort();
    violations.dedup_by_key(|violation| location(violation));
    violations
}

/// Returns violations for `async` in the pure and the synchronous crates.
pub fn async_outside_shells(tree: &Tree) -> Vec<String> {
    find_names(
        tree,
        &[PURE, SYNCHRONOUS].concat(),
        &["async", ".await"],
        "belongs to the shells",
    )
}

/// Returns violations for file and clock access outside `host`.
pub fn host_apis_outside_host(tree: &Tree) -> Vec<String> {
    let mut violations = find_names(tree, OUTSIDE_HOST, HOST_APIS, "belongs to host");
    violations.retain(|violation| !MAY_USE_HOST_APIS.iter().any(|dir| violation.starts_with(dir)));
    violations
}
