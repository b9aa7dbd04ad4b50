//! Counts the system calls and context switches of other processes. Unlike CPU time, they do not depend on the machine's speed.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::fd::FromRawFd as _;

use crate::Process;

/// The tracepoint at the start of each system call, below the two usual mount points of tracefs.
const TRACEPOINT_ID_PATHS: [&str; 2] = [
    "/sys/kernel/tracing/events/raw_syscalls/sys_enter/id",
    "/sys/kernel/debug/tracing/events/raw_syscalls/sys_enter/id",
];

/// Counters for the threads that the processes have, and for those that they start later.
#[derive(Debug)]
pub struct SystemCallCounter(Vec<File>);

impl SystemCallCounter {
    /// Starts counting. Returns `None` without permission to use tracepoints, which usually only root has.
    pub fn attach(processes: &[Process]) -> Option<SystemCallCounter> {
        let id = TRACEPOINT_ID_PATHS
            .iter()
            .find_map(|path| fs::read_to_string(path).ok())?;
        let id = id.trim().parse().ok()?;
        let mut counters = Vec::new();
        for thread in processes.iter().flat_map(|process| threads(*process)) {
            match open_counter(id, thread) {
                Ok(counter) => counters.push(counter),
                // The thread has ended.
                Err(error) if error.raw_os_error() == Some(libc::ESRCH) => {}
                Err(_) => return None,
            }
        }
        (!counters.is_empty()).then_some(SystemCallCounter(counters))
    }

    /// Returns the number of system calls so far.
    pub fn count(&self) -> Option<u64> {
        let read = |mut counter: &File| {
            let mut count = [0; 8];
            counter.read_exact(&mut count).ok()?;
            Some(u64::from_ne_bytes(count))
        };
        self.0.iter().map(read).sum()
    }
}

/// The first version of the kernel's `perf_event_attr`.
#[derive(Default)]
#[repr(C)]
struct EventAttributes {
    kind: u32,
    size: u32,
    config: u64,
    sampling: [u64; 3],
    flags: u64,
    unused: [u64; 2],
}

#[allow(unsafe_code, reason = "neither rustix nor nix has this call")]
fn open_counter(tracepoint: u64, thread: i32) -> io::Result<File> {
    const TYPE_TRACEPOINT: u32 = 2;
    const INHERIT: u64 = 1 << 1;
    const CLOSE_ON_EXEC: libc::c_ulong = 1 << 3;
    const ANY_CPU: i32 = -1;
    const NO_GROUP: i32 = -1;
    let attributes = EventAttributes {
        kind: TYPE_TRACEPOINT,
        size: size_of::<EventAttributes>() as u32,
        config: tracepoint,
        flags: INHERIT,
        ..EventAttributes::default()
    };
    let call = libc::SYS_perf_event_open;
    // SAFETY: the kernel reads `size` bytes of the attributes, and keeps no pointer to them.
    let descriptor = unsafe {
        libc::syscall(
            call,
            &raw const attributes,
            thread,
            ANY_CPU,
            NO_GROUP,
            CLOSE_ON_EXEC,
        )
    };
    if descriptor < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the descriptor is new, and nothing else owns it.
    Ok(unsafe { File::from_raw_fd(descriptor as i32) })
}

/// The context switches of each thread so far, by thread ID. They need no permission.
#[derive(Debug)]
pub struct ContextSwitches(BTreeMap<i32, u64>);

impl ContextSwitches {
    /// Returns `None` if none of the processes exists.
    pub fn read(processes: &[Process]) -> Option<ContextSwitches> {
        let of_thread = |thread| {
            let status = fs::read_to_string(format!("/proc/{thread}/task/{thread}/status")).ok()?;
            Some((thread, parse_switches(&status)))
        };
        let threads = processes.iter().flat_map(|process| threads(*process));
        let counts = BTreeMap::from_iter(threads.filter_map(of_thread));
        (!counts.is_empty()).then_some(ContextSwitches(counts))
    }

    /// Returns the switches since `earlier`, without those of the threads that have ended meanwhile.
    pub fn since(&self, earlier: &ContextSwitches) -> u64 {
        let added =
            |(thread, count): (&i32, &u64)| count.saturating_sub(*earlier.0.get(thread).unwrap_or(&0));
        self.0.iter().map(added).sum()
    }
}

/// Adds the voluntary and the involuntary switches.
fn parse_switches(status: &str) -> u64 {
    let counts = status
        .lines()
        .filter_map(|line| line.split_once("voluntary_ctxt_switches:"));
    counts
        .filter_map(|(_, count)| count.trim().parse::<u64>().ok())
        .sum()
}

fn threads(process: Process) -> Vec<i32> {
    let entries = fs::read_dir(format!("/proc/{}/task", process.pid()))
        .into_iter()
        .flatten()
        .flatten();
    entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_kinds_of_context_switches_are_added() {
        let status = "Threads:\t4\nvoluntary_ctxt_switches:\t30\nnonvoluntary_ctxt_switches:\t12\n";
        assert_eq!(parse_switches(status), 42);
    }

    #[test]
    fn a_thread_that_has_ended_does_not_hide_the_switches_of_the_others() {
        let earlier = ContextSwitches([(1, 10), (2, 1_000)].into());
        let later = ContextSwitches([(1, 15), (3, 2)].into());
        assert_eq!(later.since(&earlier), 7);
    }

    #[test]
    fn system_calls_of_a_later_thread_are_counted_where_that_is_permitted() {
        let this = [Process::from_pid(std::process::id())];
        assert!(ContextSwitches::read(&this).is_some());
        let Some(counter) = SystemCallCounter::attach(&this) else {
            return;
        };

        let calls = || (0..10_000).for_each(|_| drop(fs::metadata("/")));
        std::thread::spawn(calls).join().unwrap();

        assert!(counter.count().unwrap() >= 10_000);
    }
}
