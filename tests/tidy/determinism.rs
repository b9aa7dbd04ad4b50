//! Keeps the broker code that the simulator runs deterministic, so that a seed always repeats its run. Test code is exempt.
//!
//! This module must not repeat the rules for all shipped code: `purity` covers clocks and files, and `spawning` covers
//! Tokio's own spawn functions.

use crate::imports::BROKER_SHELLS;
use crate::modules::{Import, Module, tokens};
use crate::source::{File, Tree, lines_with};

/// Files of the broker's shells and partitions count as simulated unless they are listed here.
const NOT_SIMULATED: &[&str] = &[
    // The simulator drives the lanes and the compaction passes without these threads.
    "broker/partitions/src/lanes/",
    "broker/log-maintenance/src/cleaner/",
    // It passes frames to the handlers without a socket.
    "broker/network/connections/",
    "broker/network/src/sockets/reader.rs",
    // It has its own streams to the controllers.
    "broker/lifecycle/src/lifecycle_manager.rs",
    "broker/lifecycle/src/metadata_loader.rs",
    // It scrapes no metrics, and assembles the broker itself.
    "broker/metrics/gauges/",
    "broker/groups/src/sampled.rs",
    "broker/src/run/",
];

/// A file, and the forbidden name that it may use. An entry that is no longer needed is a violation.
pub const EXCEPTIONS: &[(&str, &str)] = &[
    // `Coordinators::start` starts the threads. The simulator calls `Coordinators::new` instead.
    ("broker/coordinator/src/lib.rs", "Handle::current"),
    ("broker/coordinator/src/lib.rs", "spawn_thread"),
    // No simulated client sends DescribeLogDirs.
    (
        "broker/src/admin_apis/cluster/describe_log_dirs.rs",
        "Handle::current",
    ),
    // A client's regular expression must not be able to abort the broker. The simulator does not use this handler.
    (
        "broker/groups/src/handlers/consumer_group_heartbeat.rs",
        "spawn_isolated",
    ),
    // A client's schema must not be able to abort the broker. No simulated broker has a schema registry.
    ("broker/schema-registry/src/http.rs", "spawn_isolated"),
    ("broker/schema-registry/src/service.rs", "spawn_isolated"),
    // The simulator sets `close_parallelism` to 1, which starts no thread.
    ("broker/partitions/src/closing.rs", "spawn"),
];

const TOKIO_TIME: &str = "tokio::time";
const USE_TASK_TIMERS: &str = "ignores simulated time: use `task::sleep` or `task::timeout`";

/// Forbidden names, with the reason and the replacement.
const FORBIDDEN: &[(&[&str], &str)] = &[
    (&[TOKIO_TIME], USE_TASK_TIMERS),
    (
        &[
            "spawn",
            "spawn_on",
            "spawn_isolated",
            "spawn_local_isolated",
            "spawn_thread",
            "spawn_thread_with",
            "Handle::current",
        ],
        "bypasses the simulator's executor: use `task::detach`, `task::spawn_guarded` or `task::run_blocking`",
    ),
    (
        &["HashMap", "HashSet", "RandomState"],
        "has a random order: use `BTreeMap` or `BTreeSet`",
    ),
];

/// One use of a forbidden name.
struct Finding<'a> {
    path: &'a str,
    line: usize,
    name: &'static str,
    reason: &'static str,
}

impl<'a> Finding<'a> {
    fn new(file: &'a File, line: usize, name: &'static str, reason: &'static str) -> Self {
        Finding {
            path: &file.path,
            line,
            name,
            reason,
        }
    }

    fn describe(&self) -> String {
        format!("{}:{}: {} {}", self.path, self.line, self.name, self.reason)
    }
}

/// Returns violations for everything in simulated code that a seed does not control, and for stale `exceptions`.
pub fn nondeterministic_code(tree: &Tree, exceptions: &[(&str, &str)]) -> Vec<String> {
    let mut findings = Vec::new();
    let crates = BROKER_SHELLS.iter().chain(&["broker/partitions"]);
    let dirs: Vec<String> = crates.map(|dir| format!("{dir}/src/")).collect();
    let dirs: Vec<&str> = dirs.iter().map(String::as_str).collect();
    for file in tree.rust_below(&dirs) {
        if !NOT_SIMULATED.iter().any(|prefix| file.path.starts_with(prefix)) {
            findings.extend(forbidden_names(file));
            findings.extend(grouped_timer_import(file));
            findings.extend(unbiased_selects(file));
        }
    }
    let mut violations: Vec<String> = findings
        .iter()
        .filter(|finding| !exceptions.contains(&(finding.path, finding.name)))
        .map(Finding::describe)
        .collect();
    for &(path, name) in exceptions {
        let is_needed = findings
            .iter()
            .any(|finding| finding.path == path && finding.name == name);
        if !is_needed {
            violations.push(format!("{path}: does not use {name}, so remove its exception"));
        }
    }
    violations
}

fn forbidden_names(file: &File) -> Vec<Finding<'_>> {
    let mut findings = Vec::new();
    for (names, reason) in FORBIDDEN {
        for name in *names {
            let lines = lines_with(&file.shipped, name).into_iter();
            findings.extend(lines.map(|line| Finding::new(file, line, name, reason)));
        }
    }
    findings
}

/// Finds `use tokio::{…, time}`, which does not contain the forbidden name as text.
fn grouped_timer_import(file: &File) -> Option<Finding<'_>> {
    let line = *lines_with(&file.shipped, "use tokio::{").first()?;
    let (module, _) = Module::parse(file, &tokens(&file.shipped));
    let is_timer = |import: &Import| import.path.iter().take(2).eq(["tokio", "time"]);
    if !module.imports.iter().any(is_timer) {
        return None;
    }
    Some(Finding::new(file, line, TOKIO_TIME, USE_TASK_TIMERS))
}

fn unbiased_selects(file: &File) -> Vec<Finding<'_>> {
    let reason = "polls its branches in a random order: start it with `biased;`";
    let mut findings = Vec::new();
    for (start, name) in file.shipped.match_indices("select!") {
        let body = file.shipped[start + name.len()..].trim_start();
        let body = body.trim_start_matches(['{', '(', '[']).trim_start();
        if !body.starts_with("biased;") {
            let line = 1 + file.shipped[..start].matches('\n').count();
            findings.push(Finding::new(file, line, "select!", reason));
        }
    }
    findings
}
