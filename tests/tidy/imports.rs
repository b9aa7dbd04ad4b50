//! The allowed dependencies between packages. The table must follow the design, never the code.

use crate::source::{Tree, lines_with};

/// Directory, package, and the workspace packages that its shipped code may depend on.
const ALLOWED_IMPORTS: &[(&str, &str, &[&str])] = &[
    ("proto/libs/ids", "ids", &[]),
    ("proto/metadata", "metadata", &[]),
    ("proto/libs/config", "config", &["metadata"]),
    (
        "proto/metadata-history",
        "metadata-history",
        &["metadata", "config"],
    ),
    ("proto/libs/host", "host", &[]),
    ("proto/libs/task", "task", &[]),
    ("proto/libs/tls", "tls", &["metadata", "host", "config"]),
    ("proto/libs/sasl", "sasl", &["metadata", "host", "config"]),
    (
        "proto/libs/net",
        "net",
        &["metadata", "host", "tls", "sasl", "config"],
    ),
    ("proto/libs/observe", "observe", &["host", "tls", "net"]),
    ("proto/grpc", "grpc", &["metadata"]),
    ("controller/planner", "planner", &["metadata"]),
    (
        "controller/core",
        "controller-core",
        &["metadata", "planner", "config", "metadata-history"],
    ),
    ("controller/patches/base2histogram", "base2histogram", &[]),
    (
        "controller",
        "controller",
        &[
            "metadata",
            "host",
            "tls",
            "sasl",
            "net",
            "observe",
            "audit",
            "grpc",
            "wire",
            "server",
            "controller-core",
            "config",
        ],
    ),
    ("proto/kafka/wire", "wire", &[]),
    (
        "proto/libs/audit",
        "audit",
        &["metadata", "host", "observe", "wire", "config"],
    ),
    ("proto/kafka/connection", "connection", &["net", "sasl", "wire"]),
    (
        "proto/kafka/server",
        "server",
        &[
            "metadata", "host", "tls", "sasl", "observe", "audit", "grpc", "wire", "config",
        ],
    ),
    ("broker/local-log", "local-log", &["host", "wire"]),
    ("broker/core", "broker-core", &["metadata", "config"]),
    (
        "broker/coordinators",
        "coordinators",
        &["metadata", "broker-core", "config"],
    ),
    (
        "broker/coordinator-records",
        "coordinator-records",
        &["wire", "coordinators"],
    ),
    ("broker/object-store-client", "object-store-client", &["config"]),
    (
        "broker/node",
        "broker-node",
        &[
            "config",
            "coordinators",
            "metadata",
            "host",
            "net",
            "tls",
            "sasl",
            "observe",
            "audit",
            "grpc",
            "wire",
            "connection",
            "server",
            "local-log",
            "broker-core",
            "broker-partitions",
            "remote-log",
            "coordinator-records",
        ],
    ),
    (
        "broker/services",
        "broker-services",
        &[
            "config",
            "coordinators",
            "broker-node",
            "metadata",
            "host",
            "net",
            "tls",
            "sasl",
            "observe",
            "audit",
            "grpc",
            "wire",
            "server",
            "local-log",
            "broker-core",
            "broker-partitions",
            "remote-log",
            "mirror",
            "object-store-client",
            "coordinator-records",
            "schema-registry",
        ],
    ),
    (
        "broker/data-path",
        "broker-data-path",
        &[
            "config",
            "coordinators",
            "broker-node",
            "broker-services",
            "metadata",
            "host",
            "net",
            "tls",
            "sasl",
            "observe",
            "audit",
            "grpc",
            "wire",
            "server",
            "local-log",
            "broker-core",
            "broker-partitions",
            "remote-log",
            "schema-formats",
            "schema-registry",
        ],
    ),
    (
        "broker/handlers",
        "broker-handlers",
        &[
            "config",
            "coordinators",
            "broker-node",
            "broker-services",
            "broker-data-path",
            "metadata",
            "net",
            "grpc",
            "wire",
            "server",
            "local-log",
            "broker-core",
            "broker-partitions",
            "coordinator-records",
        ],
    ),
    (
        "broker/remote-log",
        "remote-log",
        &["metadata", "local-log", "config"],
    ),
    ("broker/schema-formats", "schema-formats", &[]),
    (
        "broker/schema-registry",
        "schema-registry",
        &["metadata", "schema-formats"],
    ),
    (
        "broker/mirror",
        "mirror",
        &["metadata", "wire", "local-log", "config"],
    ),
    (
        "broker/partitions",
        "broker-partitions",
        &[
            "metadata",
            "host",
            "observe",
            "wire",
            "local-log",
            "broker-core",
            "remote-log",
            "config",
        ],
    ),
    (
        "broker",
        "broker",
        &[
            "broker-partitions",
            "grpc",
            "metadata",
            "host",
            "tls",
            "sasl",
            "net",
            "observe",
            "audit",
            "wire",
            "schema-registry",
            "server",
            "local-log",
            "broker-core",
            "remote-log",
            "config",
            "coordinators",
            "broker-node",
            "broker-services",
            "broker-data-path",
            "broker-handlers",
        ],
    ),
    (
        "deploy/cli/io",
        "cli-io",
        &["host", "observe", "wire", "config", "metadata-history"],
    ),
    (
        "deploy/cli/client",
        "cli-client",
        &[
            "metadata",
            "host",
            "tls",
            "sasl",
            "net",
            "grpc",
            "wire",
            "connection",
            "schema-formats",
            "cli-io",
            "config",
            "metadata-history",
        ],
    ),
    (
        "deploy/cli/records",
        "cli-records",
        &[
            "metadata",
            "host",
            "wire",
            "schema-formats",
            "cli-io",
            "cli-client",
        ],
    ),
    // `millrace log dump` reads segments without a broker and reuses its reader. `mirror plan` does so for `_schemas`.
    (
        "deploy/cli/admin",
        "cli-admin",
        &[
            "metadata",
            "host",
            "tls",
            "sasl",
            "net",
            "grpc",
            "controller-core",
            "planner",
            "wire",
            "schema-formats",
            "schema-registry",
            "local-log",
            "remote-log",
            "mirror",
            "object-store-client",
            "cli-io",
            "cli-client",
            "cli-records",
            "config",
            "metadata-history",
        ],
    ),
    (
        "deploy/cli/console",
        "cli-console",
        &[
            "metadata",
            "host",
            "observe",
            "audit",
            "tls",
            "sasl",
            "net",
            "grpc",
            "wire",
            "schema-formats",
            "cli-io",
            "cli-client",
            "cli-records",
            "cli-admin",
            "config",
            "metadata-history",
        ],
    ),
    (
        "deploy/cli/nodes",
        "cli-nodes",
        &[
            "metadata",
            "host",
            "observe",
            "tls",
            "sasl",
            "net",
            "grpc",
            "controller-core",
            "planner",
            "cli-io",
            "cli-client",
            "cli-admin",
            "cli-console",
            "config",
        ],
    ),
    (
        "deploy/cli/container",
        "cli-container",
        &[
            "metadata",
            "host",
            "wire",
            "cli-io",
            "cli-client",
            "cli-records",
            "cli-admin",
            "cli-nodes",
            "config",
        ],
    ),
    (
        "deploy/cli/bench",
        "cli-bench",
        &[
            "metadata",
            "host",
            "tls",
            "net",
            "grpc",
            "wire",
            "connection",
            "cli-io",
            "cli-client",
            "cli-nodes",
            "config",
            "metadata-history",
        ],
    ),
    // The node crates are only for the node binaries, which are installed with `millrace`: see `node_imports_in_cli`.
    (
        "deploy/cli/millrace",
        "millrace",
        &[
            "host",
            "observe",
            "controller",
            "broker",
            "cli-io",
            "cli-client",
            "cli-records",
            "cli-admin",
            "cli-console",
            "cli-nodes",
            "cli-container",
            "cli-bench",
            "config",
        ],
    ),
    ("tests/certificates", "certificates", &[]),
    ("tests/oracle", "oracle", &[]),
    (
        "tests/sim",
        "sim",
        &[
            "metadata",
            "metadata-history",
            "controller-core",
            "broker-core",
            "coordinator-records",
            "remote-log",
            "mirror",
            "local-log",
            "host",
            "wire",
            "grpc",
            "object-store-client",
            "broker-partitions",
            "broker",
            "oracle",
            "config",
            "coordinators",
            "broker-node",
            "broker-services",
            "broker-data-path",
        ],
    ),
];

/// The test harnesses, which may depend on any package.
const HARNESSES: &[&str] = &["tests", "tests/process", "tests/fuzz"];

/// The external crates that a pure crate may use: data structures, bytes and error derivation.
const PURE_DEPENDENCIES: &[&str] = &[
    "base64",
    "bytes",
    "equivalent",
    "regex",
    "imbl",
    "prost",
    "rangemap",
    "smallvec",
    "thiserror",
];
const PURE: &[&str] = &[
    "proto/libs/ids",
    "proto/metadata",
    "proto/libs/config",
    "proto/metadata-history",
    "controller/planner",
    "controller/core",
    "broker/core",
    "broker/coordinators",
];

/// Returns violations for dependencies that are not in the table.
pub fn forbidden_dependencies(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for file in tree
        .files
        .iter()
        .filter(|file| file.path.ends_with("/Cargo.toml"))
    {
        let dir = file.path.trim_end_matches("/Cargo.toml");
        let Some((_, name, allowed)) = ALLOWED_IMPORTS.iter().find(|(path, ..)| *path == dir) else {
            if !HARNESSES.contains(&dir) {
                violations.push(format!("{}: no row in the design's table", file.path));
            }
            continue;
        };
        for dependency in shipped_dependencies(&file.text) {
            let ours = ALLOWED_IMPORTS
                .iter()
                .any(|(_, package, _)| *package == dependency)
                || dependency == "tests";
            // Every package may use the ID types, and must use `task` if it starts any.
            let is_basic = dependency == "ids" || (dependency == "task" && !PURE.contains(&dir));
            if ours && !is_basic && !allowed.contains(&dependency.as_str()) {
                violations.push(format!("{}: {name} must not import {dependency}", file.path));
            }
            if !ours && PURE.contains(&dir) && !PURE_DEPENDENCIES.contains(&dependency.as_str()) {
                violations.push(format!(
                    "{}: {name} is pure and must not import {dependency}",
                    file.path
                ));
            }
        }
    }
    violations
}

/// Returns violations for CLI code that imports a node crate. The CLI must talk to nodes like any other client.
pub fn node_imports_in_cli(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    let command = tree.rust_below(&["deploy/cli/millrace/src/"]);
    for file in command.filter(|file| !file.path.starts_with("deploy/cli/millrace/src/bin/")) {
        for node in ["use broker", "use controller"] {
            let lines = lines_with(&file.shipped, node).into_iter();
            violations.extend(
                lines.map(|line| format!("{}:{line}: only the program of a node may {node}", file.path)),
            );
        }
    }
    violations
}

/// Returns violations for protobuf use outside the crates that own Millrace's encodings.
pub fn protobuf_outside_its_crates(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    let files = tree.rust_below(&["broker/", "deploy/", "controller/core/", "tests/"]);
    // Protobuf is also one of the formats of users' schemas.
    for file in files.filter(|file| !file.path.starts_with("broker/schema-formats/")) {
        for line in lines_with(&file.code, "prost") {
            violations.push(format!(
                "{}:{line}: protobuf stops at the contract folder",
                file.path
            ));
        }
    }
    violations
}

/// Returns the names under `[dependencies]`, including target-specific ones.
fn shipped_dependencies(manifest: &str) -> Vec<String> {
    let mut inside = false;
    let mut names = Vec::new();
    for line in manifest.lines().map(str::trim) {
        if line.starts_with('[') {
            inside =
                line == "[dependencies]" || line.starts_with("[target.") && line.ends_with(".dependencies]");
            if let Some(name) = line.strip_prefix("[dependencies.") {
                names.push(name.trim_end_matches(']').to_owned());
            }
        } else if inside && !line.is_empty() && !line.starts_with('#') {
            names.push(line.split(['.', ' ', '=']).next().unwrap_or_default().to_owned());
        }
    }
    names
}
