//! The cluster directory: files that are created once, and files that are rewritten at every start.
//!
//! ```text
//! millrace-data/
//!   cluster.properties     the cluster id, the number of controllers, and whether --tiered or --diskless was used
//!   up.lock                held while `millrace up` runs
//!   certificates/          with --secure: see `millrace certificates`
//!   users/alice/           with --secure: the user's credentials
//!   object-store/          with either option: the object store, which the brokers create
//!   broker-1/              server.properties, node.log, data/
//!   controller-101/        server.properties, node.log, data/
//! ```

use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::table::{format_ids, pluralize};
use config::{ConfigWarning, Role};
use host::{Disk, LockGuard, OsClock, OsDisk, OsEntropy, replace_file, replace_private_file};
use ids::properties::{parse_properties, render_property};

use super::args::{UP_LOCK_FILE, UpArgs};
use super::foreign_nodes::{self, ForeignNode};
use super::plan::{self, ClusterPlan, FIRST_START_KEYS, Node};
use super::{schema_registry, tls_setup, user};

/// Larger than any file that this command writes.
const CLUSTER_FILE_BYTES_MAX: u64 = 64 << 10;

/// The paths of the node binaries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binaries {
    pub controller: PathBuf,
    pub broker: PathBuf,
}

/// A locked cluster directory that is ready to start.
#[derive(Debug)]
pub struct Layout {
    pub plan: ClusterPlan,
    pub binaries: Binaries,
    /// True if the quorum's voters may differ from those requested. The plan then includes both sets of controllers.
    pub is_resizing: bool,
    _lock: LockGuard,
}

/// Runs all checks, creates missing files and writes the configurations.
///
/// # Errors
/// Returns a usage error (exit code 2). No node has been started then.
pub fn open(args: &UpArgs) -> Result<Layout, CliError> {
    let disk = OsDisk;
    let usage_error = |what: &str, error: &std::io::Error| CliError::usage(format!("{what}: {error}"));
    let here = std::env::current_dir()
        .map_err(|error| usage_error("cannot determine the current directory", &error))?;
    let dir: PathBuf = here.join(&args.dir).components().collect();
    let binaries = find_binaries(&disk)?;
    let args = &with_remembered_options(args, &dir);
    // Validate the options before creating the directory, so that a mistake leaves nothing behind.
    let draft = ClusterPlan::new(args, dir.clone(), "unborn".to_owned()).map_err(CliError::Usage)?;
    let warnings = draft.check(&host::env_vars()).map_err(CliError::Usage)?;
    let displayed = dir.display().to_string();
    // In an unused directory, check before locking, so that a rejection leaves no lock file.
    let lock_path = dir.join(UP_LOCK_FILE);
    if !disk
        .exists(&lock_path)
        .map_err(|error| usage_error(&displayed, &error))?
    {
        load_and_check_cluster(&disk, &draft, args)?;
    }
    disk.create_dir_all(&dir)
        .map_err(|error| usage_error(&displayed, &error))?;
    // Lock first: "another `up` is running" is more useful than "ports are in use".
    let lock = disk.lock(&lock_path).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock => CliError::usage(format!(
            "{displayed}: another `millrace up` is running in this directory; use another --dir"
        )),
        _ => usage_error(&displayed, &error),
    })?;
    let existing = load_and_check_cluster(&disk, &draft, args)?;
    let was_started = existing.is_some();
    let cluster = cluster_for(existing, &dir, args)?;
    let controllers = cluster.controllers;
    let mut plan = ClusterPlan::new(
        &UpArgs {
            controllers,
            ..args.clone()
        },
        dir,
        cluster.id,
    )
    .map_err(CliError::Usage)?;
    plan.last_registry_ports = schema_registry::last_ports(args, &plan.dir);
    let tls_notes = tls_setup::prepare(&plan, &OsClock::new())?;
    user::prepare(&mut plan, &OsEntropy)?;
    for node in &plan.nodes {
        let path = node.config_path();
        let text = plan.properties(node);
        let write = || match &plan.password {
            // The controllers' configuration contains the password.
            Some(_) => replace_private_file(&path, text.as_bytes()),
            None => replace_file(&disk, &path, text.as_bytes()),
        };
        let written = disk.create_dir_all(&node.dir).and_then(|()| write());
        written.map_err(|error| usage_error(&node.config_path().display().to_string(), &error))?;
    }
    tls_notes.iter().for_each(|line| eprint(line));
    if cluster.is_resizing {
        check_no_node_running(&plan)?;
    } else {
        print_warnings(&plan, &warnings, was_started);
    }
    Ok(Layout {
        plan,
        binaries,
        is_resizing: cluster.is_resizing,
        _lock: lock,
    })
}

/// Keeps `--tiered` and `--diskless` from an earlier start, because the store may hold the only copy of some records.
fn with_remembered_options(args: &UpArgs, dir: &Path) -> UpArgs {
    // `load_and_check_cluster` reports an unreadable file.
    let cluster = read_cluster(&OsDisk, dir).ok().flatten();
    UpArgs {
        tiered: args.tiered || cluster.as_ref().is_some_and(|cluster| cluster.is_tiered),
        diskless: args.diskless || cluster.is_some_and(|cluster| cluster.is_diskless),
        ..args.clone()
    }
}

fn print_warnings(plan: &ClusterPlan, warnings: &[ConfigWarning], was_started: bool) {
    warnings
        .iter()
        .for_each(|warning| eprint(&format!("warning: {warning}")));
    let mut ignored = Vec::new();
    let mut unsatisfiable = plan.unsatisfiable_settings(&host::env_vars());
    if was_started {
        ignored = plan.ignored_overrides();
        // Do not also warn about the value of a setting that is ignored.
        unsatisfiable.retain(|line| !FIRST_START_KEYS.iter().any(|key| line.starts_with(key)));
    }
    ignored
        .iter()
        .chain(&unsatisfiable)
        .for_each(|line| eprint(&format!("warning: {line}")));
}

/// Loads the directory's cluster, if any, and checks that it can be started.
fn load_and_check_cluster(
    disk: &dyn Disk,
    draft: &ClusterPlan,
    args: &UpArgs,
) -> Result<Option<ClusterFile>, CliError> {
    let existing = read_cluster(disk, &draft.dir)?;
    if existing.is_some() {
        check_no_broker_omitted(disk, draft, args)?;
        check_no_node_running(draft)?;
    }
    check_ports(draft)?;
    Ok(existing)
}

/// Rejects a start that omits brokers with data, because their partitions would silently have fewer replicas or none.
fn check_no_broker_omitted(disk: &dyn Disk, draft: &ClusterPlan, args: &UpArgs) -> Result<(), CliError> {
    let data = |id: u8| draft.dir.join(format!("{}-{id}/data", Role::Broker.name()));
    let mut omitted = Vec::new();
    for id in (1..=u8::MAX).filter(|id| args.brokers < *id) {
        let path = data(id);
        let has_data = disk
            .exists(&path)
            .map(|exists| exists && !was_drained(disk, &path));
        if has_data.map_err(|error| CliError::invalid_file(&path, error))? {
            omitted.push(id);
        }
    }
    let Some(last) = omitted.last() else {
        return Ok(());
    };
    let line = format!(
        "{} holds data of {}, and --brokers {} would leave out these brokers: {}; use --brokers {last} \
         or another --dir. To remove a broker, empty it first with `millrace broker drain`",
        draft.dir.display(),
        pluralize(*last, "broker"),
        args.brokers,
        format_ids(&omitted.iter().map(|id| i32::from(*id)).collect::<Vec<_>>()),
    );
    Err(CliError::usage(line))
}

/// Returns true if a broker has used the directory and left no partitions in it, as after a drain.
fn was_drained(disk: &dyn Disk, data: &Path) -> bool {
    let entries = disk.list(data).unwrap_or_default();
    let is_partition = |name: &str| {
        name.rsplit_once('-')
            .is_some_and(|(_, index)| index.parse::<u32>().is_ok())
    };
    !entries.is_empty() && !entries.iter().any(|entry| is_partition(&entry.name))
}

/// Rejects a start while nodes of the same cluster are running. They hold the directories, whichever ports are
/// requested.
fn check_no_node_running(draft: &ClusterPlan) -> Result<(), CliError> {
    let found = foreign_nodes::find_running(draft);
    if found.is_empty() {
        return Ok(());
    }
    let named = |item: &ForeignNode<'_>| format!("{} (process {})", item.node.name(), item.pid);
    let names: Vec<String> = found.iter().map(named).collect();
    let pids: Vec<String> = found.iter().map(|item| item.pid.to_string()).collect();
    let line = format!(
        "{}: nodes are still running without a `millrace up`: {}; nodes left by a killed `millrace up` \
         exit within seconds; stop manually started nodes with `kill {}`",
        draft.dir.display(),
        names.join(", "),
        pids.join(" "),
    );
    Err(CliError::usage(line))
}

/// Finds the node binaries next to this executable.
fn find_binaries(disk: &OsDisk) -> Result<Binaries, CliError> {
    let own = std::env::current_exe()
        .map_err(|error| CliError::io("cannot find the path of this program", &error))?;
    let sibling = |role: Role| own.with_file_name(plan::program(role));
    let found = Binaries {
        controller: sibling(Role::Controller),
        broker: sibling(Role::Broker),
    };
    let missing = [&found.controller, &found.broker]
        .into_iter()
        .filter(|path| !disk.exists(path).unwrap_or(false));
    let lines: Vec<String> = missing
        .map(|path| {
            format!(
                "{}: missing; build it with `cargo build --release`",
                path.display()
            )
        })
        .collect();
    if lines.is_empty() {
        Ok(found)
    } else {
        Err(CliError::Usage(lines))
    }
}

/// Rejects a start if a port is in use. If a port is taken later, the node reports it.
fn check_ports(plan: &ClusterPlan) -> Result<(), CliError> {
    let mut taken = Vec::new();
    let requested = |node: &Node| {
        let addresses = [
            Some(&node.address),
            node.sasl_address.as_ref(),
            Some(&node.metrics),
        ];
        let named = |address: &Address| (node.name(), address.clone());
        addresses.into_iter().flatten().map(named).collect::<Vec<_>>()
    };
    for (name, address) in plan.nodes.iter().flat_map(requested) {
        if let Err(error) = TcpListener::bind((address.host.as_str(), address.port)) {
            let reason = match error.kind() {
                ErrorKind::AddrInUse => format!(
                    "another process listens there{}",
                    describe_port_owners(address.port)
                ),
                _ => error.to_string(),
            };
            taken.push(format!(
                "{address} for {name}: {reason}; choose other ports with --port"
            ));
        }
    }
    if taken.is_empty() {
        Ok(())
    } else {
        Err(CliError::Usage(taken))
    }
}

/// Names the processes that listen on a port, if visible. One may be a node that has just started and holds no lock
/// yet.
fn describe_port_owners(port: u16) -> String {
    let sockets = host::listening_sockets(&[port]);
    let owners = host::Process::all()
        .into_iter()
        .filter(|process| process.owns_any_socket(&sockets));
    owners
        .map(|process| format!(" (process {})", process.pid()))
        .collect()
}

/// The contents of `cluster.properties`.
#[derive(Debug, PartialEq, Eq)]
struct ClusterFile {
    id: String,
    controllers: u8,
    /// True if some of the controllers may not be voters.
    is_resizing: bool,
    is_tiered: bool,
    is_diskless: bool,
}

fn read_cluster(disk: &dyn Disk, dir: &Path) -> Result<Option<ClusterFile>, CliError> {
    let path = dir.join("cluster.properties");
    let broken = |reason: String| CliError::invalid_file(&path, reason);
    let bytes = match disk.read_file(&path, CLUSTER_FILE_BYTES_MAX) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(broken(error.to_string())),
    };
    let text = host::decode_text(&bytes).map_err(|error| broken(error.to_string()))?;
    let pairs = parse_properties(&text).map_err(|error| broken(error.to_string()))?;
    let value = |key: &str| {
        pairs
            .iter()
            .rfind(|pair| pair.0 == key)
            .map(|pair| pair.1.clone())
    };
    let id = value("cluster.id").filter(|id| !id.is_empty());
    let controllers = value("controllers").and_then(|count| count.parse().ok());
    match (id, controllers) {
        (Some(id), Some(controllers)) => Ok(Some(ClusterFile {
            id,
            controllers,
            is_resizing: value("resizing").is_some(),
            is_diskless: value("diskless").is_some_and(|value| value == "true"),
            is_tiered: value("tiered").is_some_and(|value| value == "true"),
        })),
        _ => Err(broken("the file must set cluster.id and controllers".to_owned())),
    }
}

/// Returns the cluster to start. Records a resize before it begins, so that the next start finishes an interrupted one.
fn cluster_for(existing: Option<ClusterFile>, dir: &Path, args: &UpArgs) -> Result<ClusterFile, CliError> {
    let controllers = args.controllers;
    let is_tiered = args.tiered;
    let cluster = match existing {
        Some(existing) if args.diskless && !existing.is_diskless => {
            return Err(CliError::usage(format!(
                "--diskless: the cluster in {} keeps records in its brokers' directories; use a new --dir",
                dir.display()
            )));
        }
        Some(existing) if existing.controllers == controllers && existing.is_tiered == is_tiered => {
            return Ok(existing);
        }
        Some(existing) => ClusterFile {
            controllers: controllers.max(existing.controllers),
            is_resizing: existing.is_resizing || existing.controllers != controllers,
            is_tiered,
            ..existing
        },
        None => ClusterFile {
            id: crate::cluster_id::generate(&OsEntropy),
            controllers,
            is_resizing: false,
            is_tiered,
            is_diskless: args.diskless,
        },
    };
    write_cluster(dir, &cluster).map(|()| cluster)
}

fn write_cluster(dir: &Path, cluster: &ClusterFile) -> Result<(), CliError> {
    let text = format!(
        "# Managed by `millrace up`. The data in this directory belongs to this cluster.\n{}\n{}\n{}{}{}",
        render_property("cluster.id", &cluster.id),
        render_property("controllers", &cluster.controllers.to_string()),
        if cluster.is_diskless {
            "diskless=true\n"
        } else {
            ""
        },
        if cluster.is_tiered { "tiered=true\n" } else { "" },
        if cluster.is_resizing {
            "resizing=true\n"
        } else {
            ""
        }
    );
    let path = dir.join("cluster.properties");
    replace_file(&OsDisk, &path, text.as_bytes()).map_err(|error| CliError::invalid_file(&path, error))
}

impl Layout {
    /// Records that the first `controllers` controllers are now the voters.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn finish_resize(self, controllers: u8) -> Result<(), CliError> {
        let cluster = ClusterFile {
            id: self.plan.cluster_id,
            controllers,
            is_resizing: false,
            is_tiered: self.plan.object_store.is_some() && !self.plan.is_diskless,
            is_diskless: self.plan.is_diskless,
        };
        write_cluster(&self.plan.dir, &cluster)
    }
}

impl Binaries {
    /// Returns the binary for a role.
    pub fn for_role(&self, role: Role) -> &Path {
        match role {
            Role::Controller => &self.controller,
            Role::Broker => &self.broker,
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn args(controllers: u8) -> UpArgs {
        UpArgs {
            controllers,
            brokers: 1,
            dir: PathBuf::new(),
            port: 9092,
            secure: false,
            tiered: false,
            diskless: false,
            console_port: 0,
            no_console: true,
            schema_registry_port: None,
            no_schema_registry: true,
            sets: vec![],
        }
    }

    #[test]
    fn cluster_file_is_created_once_and_read_back() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read_cluster(&OsDisk, dir.path()).unwrap(), None);
        let made = cluster_for(None, dir.path(), &args(3)).unwrap();
        assert_eq!((made.controllers, made.is_resizing), (3, false));
        assert_eq!(read_cluster(&OsDisk, dir.path()).unwrap(), Some(made));
    }

    #[test]
    fn interrupted_resize_is_remembered_with_all_its_controllers() {
        let dir = tempfile::tempdir().unwrap();
        let started = [3, 5, 3, 5].map(|requested| {
            let cluster = cluster_for(
                read_cluster(&OsDisk, dir.path()).unwrap(),
                dir.path(),
                &args(requested),
            )
            .unwrap();
            (cluster.controllers, cluster.is_resizing)
        });
        assert_eq!(started, [(3, false), (5, true), (5, true), (5, true)]);
    }

    #[test]
    fn invalid_cluster_file_is_named_in_the_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("cluster.properties");
        replace_file(&OsDisk, &path, b"cluster.id=x\n").unwrap();
        let error = read_cluster(&OsDisk, dir.path()).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        assert!(
            error
                .to_string()
                .contains("cluster.properties: the file must set"),
            "{error}"
        );
    }

    #[test]
    fn port_in_use_is_reported_with_its_node() {
        let held = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = held.local_addr().unwrap().port();
        let args = UpArgs {
            port: port.min(65_532),
            ..args(1)
        };
        let plan = ClusterPlan::new(&args, PathBuf::new(), String::new()).unwrap();
        let error = check_ports(&plan).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        let line = format!("127.0.0.1:{port} for ");
        assert!(error.to_string().contains(&line), "{error}");
    }
}
