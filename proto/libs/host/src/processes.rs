//! Inspects the processes of this machine, as far as this user is permitted to.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::PathBuf;
use std::time::Duration;

use crate::process::{cpu_time, resident_bytes};

/// A process id. If the process has exited, all queries return nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process(u32);

/// Everything needed to start a process again. It has no `Debug`, because environment variables may be secrets.
#[derive(Clone)]
pub struct LaunchSpec {
    pub program: PathBuf,
    /// The arguments after the program name.
    pub args: Vec<OsString>,
    pub env: Vec<(OsString, OsString)>,
    pub working_dir: PathBuf,
}

impl Process {
    /// Returns all running processes.
    pub fn all() -> Vec<Process> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let number = |entry: fs::DirEntry| entry.file_name().to_str()?.parse().ok();
        entries.filter_map(number).map(Process).collect()
    }

    /// Returns the process with this id.
    pub const fn from_pid(pid: u32) -> Process {
        Process(pid)
    }

    /// Returns the process id.
    pub const fn pid(self) -> u32 {
        self.0
    }

    /// Returns the files with this name that the process has locked, as paths that work from any mount namespace.
    pub fn locked_files(self, name: &str) -> Vec<PathBuf> {
        let fds = fs::read_dir(self.proc_path("fd")).into_iter().flatten().flatten();
        let is_locked = |entry: &fs::DirEntry| {
            let fdinfo =
                || fs::read_to_string(self.proc_path("fdinfo").join(entry.file_name())).unwrap_or_default();
            fs::read_link(entry.path()).is_ok_and(|target| target.ends_with(name))
                && fdinfo().contains("\nlock:")
        };
        fds.filter(is_locked).map(|entry| entry.path()).collect()
    }

    /// Returns true if the process owns one of these sockets, given as inodes from [`listening_sockets`].
    pub fn owns_any_socket(self, sockets: &[u64]) -> bool {
        let fds = fs::read_dir(self.proc_path("fd")).into_iter().flatten().flatten();
        let number = |entry: fs::DirEntry| -> Option<u64> {
            let target = fs::read_link(entry.path()).ok()?;
            let target = target.to_str()?.strip_prefix("socket:[")?;
            target.strip_suffix(']')?.parse().ok()
        };
        fds.filter_map(number).any(|number| sockets.contains(&number))
    }

    /// Returns the total CPU time of all threads, and the resident memory in bytes.
    pub fn cpu_and_memory(self) -> Option<(Duration, u64)> {
        let time = cpu_time(&fs::read_to_string(self.proc_path("stat")).ok()?)?;
        let memory = resident_bytes(&fs::read_to_string(self.proc_path("statm")).ok()?)?;
        Some((time, memory))
    }

    /// Returns the proportional set size in bytes. Shared pages are divided among their users, so the values can be
    /// summed.
    pub fn pss_bytes(self) -> Option<u64> {
        let rollup = fs::read_to_string(self.proc_path("smaps_rollup")).ok()?;
        let share = rollup.lines().find_map(|line| line.strip_prefix("Pss:"))?;
        let kib: u64 = share.trim().strip_suffix(" kB")?.parse().ok()?;
        Some(kib * 1024)
    }

    /// Returns the program, arguments, environment and working directory of the process.
    pub fn launch_spec(self) -> Option<LaunchSpec> {
        let words = |name| -> Option<Vec<OsString>> {
            let bytes = fs::read(self.proc_path(name)).ok()?;
            let words = bytes
                .strip_suffix(&[0])
                .into_iter()
                .flat_map(|all| all.split(|byte| *byte == 0));
            Some(words.map(|word| OsStr::from_bytes(word).to_owned()).collect())
        };
        let variable = |line: OsString| {
            let (name, value) = line
                .as_bytes()
                .split_at(line.as_bytes().iter().position(|byte| *byte == b'=')?);
            Some((
                OsStr::from_bytes(name).to_owned(),
                OsStr::from_bytes(&value[1..]).to_owned(),
            ))
        };
        // If the binary was rebuilt since the start, use the new file at the same path.
        let program = fs::read_link(self.proc_path("exe"))
            .ok()?
            .into_os_string()
            .into_vec();
        let program = program.strip_suffix(b" (deleted)").unwrap_or(&program);
        Some(LaunchSpec {
            program: OsStr::from_bytes(program).into(),
            args: words("cmdline")?.into_iter().skip(1).collect(),
            env: words("environ")?.into_iter().filter_map(variable).collect(),
            working_dir: fs::read_link(self.proc_path("cwd")).ok()?,
        })
    }

    fn proc_path(self, name: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/{name}", self.0))
    }
}

/// Returns the inodes of the sockets that listen on one of these ports.
pub fn listening_sockets(ports: &[u16]) -> Vec<u64> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(fs::read_to_string);
    let lines = tables.iter().flatten().flat_map(|table| table.lines().skip(1));
    lines
        .filter_map(|line| parse_listening_socket(line, ports))
        .collect()
}

/// Returns the socket inode from a line of the kernel's table, if it listens on one of the ports.
fn parse_listening_socket(line: &str, ports: &[u16]) -> Option<u64> {
    const TCP_LISTEN: &str = "0A";
    let fields: Vec<&str> = line.split_whitespace().collect();
    let (_, port) = fields.get(1)?.rsplit_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    (*fields.get(3)? == TCP_LISTEN && ports.contains(&port)).then_some(())?;
    fields.get(9)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_process_is_listed_with_its_usage_and_launch_spec() {
        let own = Process::from_pid(std::process::id());
        assert!(Process::all().contains(&own));
        assert!(own.cpu_and_memory().unwrap().1 > 1 << 20);
        let launch = own.launch_spec().unwrap();
        assert_eq!(launch.program, std::env::current_exe().unwrap());
        assert_eq!(launch.args, std::env::args_os().skip(1).collect::<Vec<_>>());
        assert_eq!(launch.env, std::env::vars_os().collect::<Vec<_>>());
    }

    #[test]
    fn open_but_unlocked_file_is_not_listed_as_locked() {
        let (own, dir) = (
            Process::from_pid(std::process::id()),
            tempfile::tempdir().unwrap(),
        );
        let path = dir.path().join("held");
        let _open = fs::File::create(&path).unwrap();
        assert!(own.locked_files("held").is_empty());
        let _lock = crate::lock_file::try_lock(&path).unwrap();
        assert!(crate::lock_file::is_same_file(
            &own.locked_files("held")[0],
            &path
        ));
    }

    #[test]
    fn listening_process_owns_the_socket() {
        for address in ["127.0.0.1:0", "[::1]:0"] {
            let Ok(listener) = std::net::TcpListener::bind(address) else {
                assert_eq!(address, "[::1]:0", "without IPv6 only");
                continue;
            };
            let sockets = listening_sockets(&[listener.local_addr().unwrap().port()]);
            assert_eq!(sockets.len(), 1);
            assert!(Process::from_pid(std::process::id()).owns_any_socket(&sockets));
        }
    }

    #[test]
    fn established_connection_is_not_a_listener() {
        let row = |state| format!("  0: 0100007F:2384 00000000:0000 {state} 0:0 00:0 0 0 0 77 1 0");
        assert_eq!(parse_listening_socket(&row("0A"), &[9092]), Some(77));
        assert_eq!(parse_listening_socket(&row("01"), &[9092]), None);
        assert_eq!(parse_listening_socket(&row("0A"), &[9093]), None);
        assert_eq!(parse_listening_socket("", &[9092]), None);
    }
}
