//! Brings a machine's wanted files into a folder on it, and runs the steps of `stage.sh` there.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cli_io::config_files::exists;
use cli_io::error::CliError;
use config::Role;
use host::{Disk as _, EntryKind, OsDisk};

use crate::init::dir::{ClusterDir, Mode};
use crate::init::node_file::{self, Keys};
use crate::init::topology::Node;
use crate::server::{self, quote};

const SCRIPT: &str = include_str!("stage.sh");
/// Far above any key store or keytab.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// A link to a parent folder would never end.
const DEPTH_MAX: usize = 8;

/// The contents of a machine's `/etc/millrace`, by relative path.
pub type Files = BTreeMap<String, Vec<u8>>;

/// The folder on one machine.
pub struct Stage {
    pub host: String,
    folder: &'static str,
}

/// What a machine has.
#[derive(Debug, Default)]
pub struct MachineState {
    /// The version of the given package, unless that build is installed.
    pub new_package: Option<String>,
    /// The wanted files that differ from the machine's.
    pub changed_files: BTreeSet<String>,
    pub nodes: BTreeMap<Role, NodeState>,
}

/// What a machine has of one node.
#[derive(Debug, Default, Clone)]
pub struct NodeState {
    pub is_running: bool,
    pub is_enabled: bool,
    pub runs_other_program: bool,
    pub can_reload: bool,
    pub config: Option<Keys>,
    /// The cluster ID in each wanted data directory that is not empty. It may be empty itself.
    pub data: Vec<String>,
    /// A wanted data directory that the node has used, and that is now empty.
    pub lost_dir: Option<String>,
    /// The errors of `config check` for the wanted file.
    pub errors: Option<String>,
}

impl Stage {
    /// A dry run has its own folder, because it may run beside another command.
    pub const fn new(host: String, mode: Mode) -> Self {
        let folder = match mode {
            Mode::Write => "/var/cache/millrace-apply/run",
            Mode::DryRun => "/var/cache/millrace-apply/dry-run",
        };
        Self { host, folder }
    }

    /// Returns the command for a step, without its arguments.
    pub fn step_command(&self, step: &str) -> String {
        format!("sh {}/stage.sh {step}", self.folder)
    }

    /// Runs a step.
    pub async fn run(&self, step: &str, arguments: &[&str]) -> Result<(), CliError> {
        server::run(&self.host, &self.line(step, arguments))
            .await
            .map(drop)
    }

    /// Creates the folder with these files and a package in base64, and compares them with the machine.
    pub async fn fill(
        &self,
        files: &Files,
        package: Option<&str>,
        nodes: &[Node<'_>],
    ) -> Result<MachineState, CliError> {
        let folder = self.folder;
        let with_input = |line: String, text: &str| format!("{line} <<'END-OF-INPUT'\n{text}\nEND-OF-INPUT");
        let mut script = vec![
            format!("rm -rf {folder}; install -d -m 700 {folder}"),
            with_input(format!("cat >{folder}/stage.sh"), SCRIPT),
            self.line("begin", &[]),
        ];
        for (number, (path, bytes)) in files.iter().enumerate() {
            let line = self.line("put", &[&number.to_string(), path]);
            script.push(with_input(line, &BASE64_STANDARD.encode(bytes)));
        }
        script.extend(package.map(|package| with_input(self.line("put_package", &[]), package)));
        for node in nodes {
            let keys = keys_of(&files[&node.file_name()]);
            let arguments = [vec![node.role.name()], data_dirs(node.role, &keys)].concat();
            script.push(self.line("report", &arguments));
        }
        let report = server::run(&self.host, &script.join("\n")).await?;
        Ok(parse_report(&report, files))
    }

    fn line(&self, step: &str, arguments: &[&str]) -> String {
        let mut words = vec![self.step_command(step)];
        words.extend(arguments.iter().copied().map(quote));
        words.join(" ")
    }
}

/// Returns the files of a machine's folder, in a dry run as they would be. Hidden files and editors' backups are left out.
pub fn read_files(dir: &ClusterDir, host: &str) -> Result<Files, CliError> {
    let root = dir.hosts().join(host);
    let relative = |path: &Path| Some(path.strip_prefix(&root).ok()?.to_string_lossy().into_owned());
    let mut files = Files::new();
    let mut folders: Vec<(PathBuf, usize)> = Vec::new();
    if exists(&root) {
        folders.push((root.clone(), 0));
    }
    while let Some((folder, depth)) = folders.pop() {
        for entry in OsDisk
            .list(&folder)
            .map_err(|error| CliError::at_path(&folder, &error))?
        {
            let path = folder.join(&entry.name);
            if entry.name.starts_with('.') || entry.name.ends_with('~') {
                continue;
            }
            if entry.kind == EntryKind::File {
                let bytes = OsDisk.read_file(&path, FILE_BYTES_MAX);
                let bytes = bytes.map_err(|error| CliError::at_path(&path, &error))?;
                files.extend(relative(&path).map(|name| (name, bytes)));
            } else if depth < DEPTH_MAX {
                folders.push((path, depth + 1));
            } else {
                return Err(CliError::invalid_file(&path, "the folders are nested too deeply"));
            }
        }
    }
    for (path, text) in &dir.changed {
        files.extend(relative(path).map(|name| (name, text.clone().into_bytes())));
    }
    Ok(files)
}

/// Returns the keys of a configuration file in any encoding that a node reads.
pub fn keys_of(bytes: &[u8]) -> Keys {
    node_file::keys(&host::decode_text(bytes).unwrap_or_default())
}

/// Returns the directories in which a node with these keys has its data.
pub fn data_dirs(role: Role, keys: &Keys) -> Vec<&str> {
    let listed = keys
        .get("log.dirs")
        .or(keys.get("log.dir"))
        .map_or("/tmp/kafka-logs", String::as_str);
    let mut dirs = Vec::from_iter(listed.split(',').map(str::trim).filter(|dir| !dir.is_empty()));
    if role == Role::Controller {
        dirs.splice(..0, keys.get("metadata.log.dir").map(String::as_str));
        dirs.truncate(1);
    }
    dirs
}

/// A login script may print other lines.
fn parse_report(report: &str, files: &Files) -> MachineState {
    let decode = |text: &str| BASE64_STANDARD.decode(text).unwrap_or_default();
    let mut state = MachineState::default();
    for line in report.lines() {
        let mut words = line.splitn(3, ' ');
        let [fact, subject, value] = [(); 3].map(|()| words.next().unwrap_or_default());
        let role = match (fact, subject) {
            ("package", version) => {
                state.new_package = Some(version.to_owned());
                continue;
            }
            ("file", number) => {
                let path = number.parse().ok().and_then(|number| files.keys().nth(number));
                state.changed_files.extend(path.cloned());
                continue;
            }
            (_, "broker") => Role::Broker,
            (_, "controller") => Role::Controller,
            _ => continue,
        };
        let node = state.nodes.entry(role).or_default();
        match fact {
            "running" => node.is_running = true,
            "enabled" => node.is_enabled = true,
            "other-program" => node.runs_other_program = true,
            "can-reload" => node.can_reload = true,
            "config" => node.config = Some(keys_of(&decode(value))),
            "data" => node.data.push(value.trim().to_owned()),
            "lost" => node.lost_dir = Some(value.to_owned()),
            "invalid" => node.errors = Some(String::from_utf8_lossy(&decode(value)).into_owned()),
            _ => {}
        }
    }
    state
}
