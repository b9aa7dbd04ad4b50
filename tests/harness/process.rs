//! A child process and its kernel statistics. It must know nothing of what the process is for.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process};

use crate::wait;

/// A process's statistics from `/proc`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ProcessStats {
    /// Resident memory, bytes.
    pub resident_bytes: u64,
    /// Resident memory that is not backed by a file, in bytes.
    pub anonymous_bytes: u64,
    /// Open descriptors.
    pub descriptors: usize,
    /// CPU time spent so far, user and system.
    pub cpu: Duration,
    pub threads: usize,
}

/// A child that is killed when this is dropped.
pub struct Process {
    child: Child,
    started: Instant,
}

impl Process {
    /// Starts `command` with both outputs appended to `log`.
    pub fn start(mut command: Command, log: &Path) -> Result<Process> {
        let out = fs::OpenOptions::new().create(true).append(true).open(log)?;
        Process::spawn(command.stdout(out.try_clone()?).stderr(out))
    }

    /// Starts `command` with the outputs that it has.
    pub fn spawn(command: &mut Command) -> Result<Process> {
        command.stdin(Stdio::null());
        let child = command.spawn().with_context(|| format!("start {command:?}"))?;
        Ok(Process {
            child,
            started: Instant::now(),
        })
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the start time.
    pub fn started(&self) -> Instant {
        self.started
    }

    /// Its exit status, if it has ended.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Waits for the exit.
    pub fn wait_for_exit(&mut self, timeout: Duration) -> Result<ExitStatus> {
        wait::until("the exit", timeout, || {
            self.exit_status().context("still running")
        })
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        kill_process(Pid::from_child(&self.child), signal).context("signal")
    }

    /// Sends SIGKILL and waits for the exit.
    pub fn kill(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGTERM and waits for the exit.
    pub fn terminate(&mut self, timeout: Duration) -> Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        self.wait_for_exit(timeout).context("after SIGTERM")
    }

    /// Sends SIGINT, as Ctrl-C does, and waits for the exit.
    pub fn interrupt(&mut self, timeout: Duration) -> Result<ExitStatus> {
        self.signal(Signal::INT)?;
        self.wait_for_exit(timeout).context("after SIGINT")
    }

    /// SIGTERM without waiting.
    pub fn send_sigterm(&self) -> Result<()> {
        self.signal(Signal::TERM)
    }

    /// Sends SIGSTOP and waits until every thread has stopped. Until one thread handles the signal, the others keep
    /// running and responding.
    pub fn pause(&mut self) -> Result<()> {
        self.signal(Signal::STOP)?;
        let pid = self.child.id();
        wait::until("every thread stopped", Duration::from_secs(60), || {
            let moving = threads(pid)?.into_iter().filter(|state| *state != 'T').count();
            anyhow::ensure!(moving == 0, "{moving} threads go on");
            Ok(())
        })
    }

    /// SIGCONT.
    pub fn resume(&mut self) -> Result<()> {
        self.signal(Signal::CONT)
    }

    /// Returns the current statistics.
    pub fn stats(&self) -> Result<ProcessStats> {
        stats(self.child.id())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The state of each thread of process `pid`: R, S, D, T as in proc(5).
fn threads(pid: u32) -> Result<Vec<char>> {
    let mut states = Vec::new();
    for thread in fs::read_dir(Path::new("/proc").join(pid.to_string()).join("task"))? {
        let stat = fs::read_to_string(thread?.path().join("stat"))?;
        // The name before the state is in parentheses and may contain anything.
        let state = stat.rsplit_once(") ").and_then(|(_, rest)| rest.chars().next());
        states.extend(state);
    }
    anyhow::ensure!(!states.is_empty(), "process {pid} has no threads");
    Ok(states)
}

/// Returns the current statistics of process `pid`.
pub fn stats(pid: u32) -> Result<ProcessStats> {
    let dir = Path::new("/proc").join(pid.to_string());
    let status = fs::read_to_string(dir.join("status"))?;
    let number = |key: &str| -> Result<u64> {
        let line = status
            .lines()
            .find(|line| line.starts_with(key))
            .with_context(|| format!("no {key}"))?;
        Ok(line.split_whitespace().nth(1).context("a number")?.parse()?)
    };
    // The command name may hold spaces, so the fields count from the parenthesis that closes it.
    let stat = fs::read_to_string(dir.join("stat"))?;
    let fields: Vec<&str> = stat
        .rsplit(')')
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .collect();
    let ticks: u64 = fields[11].parse::<u64>()? + fields[12].parse::<u64>()?;
    let per_second = rustix::param::clock_ticks_per_second();
    Ok(ProcessStats {
        resident_bytes: number("VmRSS:")? * 1024,
        anonymous_bytes: number("RssAnon:")? * 1024,
        threads: usize::try_from(number("Threads:")?)?,
        descriptors: fs::read_dir(dir.join("fd"))?.count(),
        cpu: Duration::from_millis(ticks * 1000 / per_second),
    })
}

/// The owner, among `pids`, of the loopback connection from `local` port to `remote` port.
pub fn owner_of_connection(local: u16, remote: u16, pids: &[u32]) -> Option<u32> {
    let table = fs::read_to_string("/proc/net/tcp").ok()?;
    let ends = (format!(":{local:04X}"), format!(":{remote:04X}"));
    let inode = table.lines().skip(1).find_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let same = fields.len() > 9 && fields[1].ends_with(&ends.0) && fields[2].ends_with(&ends.1);
        same.then(|| format!("socket:[{}]", fields[9]))
    })?;
    pids.iter().copied().find(|pid| {
        let links = fs::read_dir(format!("/proc/{pid}/fd"))
            .into_iter()
            .flatten()
            .flatten();
        links
            .filter_map(|link| fs::read_link(link.path()).ok())
            .any(|to| to.to_string_lossy() == inode)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn stats_of_this_process_are_plausible() {
        let own = stats(std::process::id()).unwrap();
        assert!(own.resident_bytes > 1 << 20);
        assert!(own.descriptors >= 3);
        assert!(own.threads >= 1);
    }

    /// Regression: a broker served one more fetch after SIGSTOP, and a test took the resulting acknowledgement for a
    /// bug.
    #[test]
    fn pause_returns_only_after_every_thread_has_stopped() {
        let dir = tempfile::tempdir().unwrap();
        for _ in 0..20 {
            let mut command = Command::new("sh");
            command.args(["-c", "while :; do :; done"]);
            let mut busy = Process::start(command, &dir.path().join("log")).unwrap();
            busy.pause().unwrap();
            assert_eq!(threads(busy.id()).unwrap(), ['T']);
        }
    }

    #[test]
    fn a_connection_leads_back_to_the_process_that_made_it() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let local = stream.local_addr().unwrap().port();
        assert_eq!(
            owner_of_connection(local, port, &[std::process::id()]),
            Some(std::process::id())
        );
        assert_eq!(owner_of_connection(local, port, &[1]), None);
    }
}
