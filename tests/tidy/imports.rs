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
    ("proto/libs/text", "text", &[]),
    (
        "proto/findings",
        "findings",
        &["metadata", "metadata-history", "text"],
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
    ("proto/libs/observe", "observe", &["text", "host", "tls", "net"]),
    ("proto/grpc", "grpc", &["findings", "text", "metadata"]),
    ("controller/planner", "planner", &["metadata"]),
    (
        "controller/core",
        "controller-core",
        &["findings", "metadata", "planner", "config", "metadata-history"],
    ),
    (
        "controller",
        "controller",
        &[
            "findings",
            "metadata-history",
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
        "proto/kafka/admin-apis",
        "server",
        &[
            "metadata", "host", "tls", "sasl", "observe", "audit", "grpc", "wire", "config",
        ],
    ),
    ("broker/local-log", "local-log", &["host", "wire"]),
    ("broker/core", "broker-core", &["metadata", "config"]),
    ("broker/coordinator/shard", "coordinator-shard", &["wire"]),
    (
        "broker/transactions/core",
        "transactions-core",
        COORDINATOR_IMPORTS,
    ),
    ("broker/groups/core", "groups-core", COORDINATOR_IMPORTS),
    (
        "broker/share-groups/core",
        "share-groups-core",
        COORDINATOR_IMPORTS,
    ),
    ("broker/coordinator/core", "coordinator-core", COORDINATOR_IMPORTS),
    (
        "broker/remote-log/object-store-client",
        "object-store-client",
        &["config", "tls"],
    ),
    (
        "broker/remote-log/core",
        "remote-log",
        &["metadata", "local-log", "config"],
    ),
    ("broker/schema-registry/formats", "schema-formats", &[]),
    (
        "broker/schema-registry/core",
        "schema-registry",
        &["metadata", "schema-formats"],
    ),
    (
        "broker/mirrors/core",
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
        "deploy/cli/io",
        "cli-io",
        &["text", "host", "observe", "wire", "config"],
    ),
    (
        "deploy/cli/client",
        "cli-client",
        &[
            "findings",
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
            "findings",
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
            "findings",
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
            "findings",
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
            "findings",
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
];

/// Only their encodings may use `wire`: see `wire_in_coordinators`.
const COORDINATOR_IMPORTS: &[&str] = &[
    "metadata",
    "config",
    "wire",
    "broker-core",
    "coordinator-shard",
    "transactions-core",
    "groups-core",
    "share-groups-core",
];

/// The broker's crates that execute. Each may depend on the earlier ones, and on the table's packages in `proto/` and `broker/`.
pub const BROKER_SHELLS: &[&str] = &[
    "broker/metrics",
    "broker/network",
    "broker/controller-client",
    "broker/coordinator",
    "broker/state",
    "broker/log-maintenance",
    "broker/lifecycle",
    "broker/remote-log",
    "broker/replication",
    "broker/requests",
    "broker/repair",
    "broker/network/connections",
    "broker/topics",
    "broker/transactions",
    "broker/groups",
    "broker/share-groups",
    "broker/mirrors",
    "broker/schema-registry",
    "broker/telemetry",
    "broker/produce-fetch",
    "broker/status",
    "broker/metrics/gauges",
    "broker",
];

/// The test harnesses, which may depend on any package.
const HARNESSES: &[&str] = &["tests", "tests/sim", "tests/process", "tests/fuzz"];

/// The external crates that a pure crate may use: data structures, bytes and error derivation.
const PURE_DEPENDENCIES: &[&str] = &[
    "base64",
    "bytes",
    "equivalent",
    "regex",
    "imbl",
    "prost",
    "rangemap",
    "serde",
    "smallvec",
    "thiserror",
];
const PURE: &[&str] = &[
    "proto/libs/ids",
    "proto/metadata",
    "proto/libs/config",
    "proto/metadata-history",
    "proto/findings",
    "controller/planner",
    "controller/core",
    "broker/core",
    "broker/coordinator/shard",
    "broker/coordinator/core",
    "broker/groups/core",
    "broker/share-groups/core",
    "broker/transactions/core",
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
        let Some(allowed) = allowed_dirs(dir) else {
            if !HARNESSES.contains(&dir) {
                violations.push(format!("{}: no row in the design's table", file.path));
            }
            continue;
        };
        let is_pure = PURE.contains(&dir);
        for dependency in shipped_dependencies(&file.text) {
            // Every package may use the ID types, and must use `task` if it starts any.
            let is_basic = dependency == "ids" || (dependency == "task" && !is_pure);
            let is_allowed = match dir_of(&dependency) {
                Some(dependency_dir) => is_basic || allowed.contains(&dependency_dir),
                None => !is_pure || PURE_DEPENDENCIES.contains(&dependency.as_str()),
            };
            if !is_allowed {
                violations.push(format!("{}: must not import {dependency}", file.path));
            }
        }
    }
    violations
}

/// Returns the directories of the packages on which the one in `dir` may depend.
fn allowed_dirs(dir: &str) -> Option<Vec<&'static str>> {
    if let Some(position) = BROKER_SHELLS.iter().position(|shell| *shell == dir) {
        let dirs = ALLOWED_IMPORTS.iter().map(|(path, ..)| *path);
        let below = dirs.filter(|path| path.starts_with("proto/") || path.starts_with("broker/"));
        return Some(below.chain(BROKER_SHELLS[..position].iter().copied()).collect());
    }
    let (.., packages) = ALLOWED_IMPORTS.iter().find(|(path, ..)| *path == dir)?;
    Some(packages.iter().filter_map(|package| dir_of(package)).collect())
}

/// Returns the directory of a package of this workspace.
fn dir_of(package: &str) -> Option<&'static str> {
    let manifest = Tree::workspace()
        .files
        .iter()
        .find(|file| file.path == "Cargo.toml")?;
    let start = format!("{package} = {{ path = \"");
    let rest = manifest.text.lines().find_map(|line| line.strip_prefix(&start))?;
    rest.split('"').next()
}

/// Returns violations for Kafka's wire types in the decisions of the coordinators.
pub fn wire_in_coordinators(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for file in tree.rust_below(PURE) {
        if file.path.contains("/src/encoding") || file.path.ends_with("/src/error_codes.rs") {
            continue;
        }
        for line in lines_with(&file.shipped, "wire::") {
            violations.push(format!(
                "{}:{line}: wire belongs to `encoding` and `error_codes`",
                file.path
            ));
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
    for file in files.filter(|file| !file.path.starts_with("broker/schema-registry/formats/")) {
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
