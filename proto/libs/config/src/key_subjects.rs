//! Groups the keys of nodes by subject, for the reference page.

/// Each subject's heading and the prefixes of its keys, in the order of the page.
pub const SUBJECTS: [(&str, &[&str]); 18] = [
    (
        "Identity and setup",
        &[
            "node.",
            "broker.id",
            "broker.rack",
            "cluster.",
            "process.",
            "config.",
            "initial.",
            "unstable.",
        ],
    ),
    (
        "Listeners and connections",
        &[
            "listener",
            "advertised.",
            "inter.broker.",
            "security.",
            "connection",
            "max.connection",
            "socket.",
            "queued.",
            "quota.",
        ],
    ),
    ("Controller quorum", &["controller.", "metadata."]),
    (
        "Failover and restarts",
        &[
            "broker.",
            "restart.",
            "unclean.",
            "auto.leader.",
            "leader.imbalance.",
        ],
    ),
    (
        "Defaults of topics",
        &[
            "auto.create.",
            "delete.",
            "default.",
            "num.",
            "min.",
            "compression.",
            "message.",
            "log.",
        ],
    ),
    ("Disks", &["log.dir", "cordoned.", "log.lazy.", "log.truncated."]),
    (
        "Fetches and replication",
        &["replica.", "leader.", "follower.", "fetch.", "max."],
    ),
    ("Compaction", &["log.cleaner."]),
    ("Consumer groups", &["group.", "offset", "coordinator."]),
    ("Share groups", &["group.share.", "share.", "errors."]),
    ("Streams groups", &["group.streams."]),
    (
        "Transactions and producers",
        &["transaction", "producer.", "add.partitions."],
    ),
    (
        "Object stores, tiered storage and diskless topics",
        &[
            "object.",
            "remote.",
            "log.remote.",
            "log.local.",
            "follower.fetch.last.tiered.",
            "diskless.",
            "log.diskless.",
        ],
    ),
    ("Balancer", &["balancer."]),
    ("TLS", &["ssl."]),
    (
        "Authentication and authorization",
        &[
            "sasl.",
            "java.",
            "delegation.",
            "initial.scram.",
            "authorizer.",
            "allow.",
            "super.",
        ],
    ),
    ("Schema registry", &["schema."]),
    (
        "Metrics, logging and the audit log",
        &["metrics.", "telemetry.", "logging.", "audit."],
    ),
];

/// Returns the heading of the subject with the longest prefix of this key.
pub fn subject_of(name: &str) -> Option<&'static str> {
    let prefixes = SUBJECTS
        .iter()
        .flat_map(|(heading, prefixes)| prefixes.iter().map(move |prefix| (*heading, *prefix)));
    let longest = prefixes
        .filter(|(_, prefix)| name.starts_with(prefix))
        .max_by_key(|(_, prefix)| prefix.len());
    longest.map(|(heading, _)| heading)
}
