//! Resource usage and settings of this process.

use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

/// A snapshot of this process's resource usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessUsage {
    /// Resident memory.
    pub resident_bytes: u64,
    /// CPU time of all threads since the start.
    pub cpu: Duration,
    pub open_files: u64,
    pub max_open_files: u64,
    pub threads: u64,
    /// Bytes read from and written to storage, if the kernel counts them.
    pub disk_bytes: Option<(u64, u64)>,
}

/// Returns the current usage of this process.
///
/// # Errors
/// Fails if `/proc` cannot be read.
pub fn process_usage() -> io::Result<ProcessUsage> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let statm = fs::read_to_string("/proc/self/statm")?;
    let required = |number: Option<u64>| number.ok_or(io::ErrorKind::InvalidData);
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    Ok(ProcessUsage {
        resident_bytes: required(resident_bytes(&statm))?,
        cpu: cpu_time(&stat).ok_or(io::ErrorKind::InvalidData)?,
        // Exclude the descriptor of the listing itself.
        open_files: (fs::read_dir("/proc/self/fd")?.count() as u64).saturating_sub(1),
        max_open_files: limit.current.unwrap_or(u64::MAX),
        threads: required(stat_field(&stat, 17))?,
        disk_bytes: disk_bytes(&fs::read_to_string("/proc/self/io").unwrap_or_default()),
    })
}

/// Returns the CPU time of all threads since the start. Unlike [`process_usage`], it takes only one system call.
pub fn process_cpu_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::try_from(time).unwrap_or_default()
}

fn disk_bytes(io: &str) -> Option<(u64, u64)> {
    let number = |name: &str| {
        io.lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    };
    number("read_bytes:").zip(number("write_bytes:"))
}

/// Replaces this process with a new run of the same program and arguments. The process ID stays the same, so a service
/// manager notices nothing. Returns only on failure.
#[must_use]
pub fn restart_process() -> io::Error {
    let mut args = std::env::args_os();
    match std::env::current_exe() {
        Ok(program) => Command::new(program)
            .arg0(args.next().unwrap_or_default())
            .args(args)
            .exec(),
        Err(error) => error,
    }
}

/// Lowers the calling thread's priority, so that it gets about a tenth of a contended CPU. A failure is ignored.
pub fn lower_thread_priority() {
    const NICE_INCREMENT: i32 = 10;
    // On Linux, niceness is per thread.
    let _ = rustix::process::nice(NICE_INCREMENT);
}

/// Returns true if this process ignores a signal, as `nohup` arranges for SIGHUP. Returns false if the system does not
/// report it.
#[must_use]
pub fn ignores_signal(number: i32) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    is_signal_ignored(&status, number)
}

fn is_signal_ignored(status: &str, number: i32) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    let bit = u32::try_from(number - 1)
        .ok()
        .and_then(|bit| 1_u64.checked_shl(bit));
    mask.unwrap_or(0) & bit.unwrap_or(0) > 0
}

/// Disables transparent huge pages for this process.
///
/// With thousands of small allocations, an allocator that requests huge pages holds several times the memory in use,
/// and the first touch of each page stalls while the kernel finds space for it.
///
/// # Errors
/// Fails, with no effect, if the kernel lacks this option.
pub fn disable_huge_pages() -> io::Result<()> {
    Ok(rustix::thread::disable_transparent_huge_pages(true)?)
}

/// Parses the user and system time from `/proc/ID/stat`.
pub(crate) fn cpu_time(stat: &str) -> Option<Duration> {
    let ticks = stat_field(stat, 11)? + stat_field(stat, 12)?;
    let ticks_per_second = rustix::param::clock_ticks_per_second().max(1);
    Some(Duration::from_millis(ticks * 1_000 / ticks_per_second))
}

/// Parses the resident memory from `/proc/ID/statm`.
pub(crate) fn resident_bytes(statm: &str) -> Option<u64> {
    let pages: u64 = statm.split(' ').nth(1)?.parse().ok()?;
    Some(pages * rustix::param::page_size() as u64)
}

/// Parses a numeric field after the process name, which can contain any character.
fn stat_field(stat: &str, index: usize) -> Option<u64> {
    let (_, fields) = stat.rsplit_once(") ")?;
    fields.split(' ').nth(index)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_bytes_counts_storage_io_not_syscall_bytes() {
        let io = "rchar: 9\nwchar: 8\nread_bytes: 4096\nwrite_bytes: 512\ncancelled_write_bytes: 7\n";
        assert_eq!(disk_bytes(io), Some((4096, 512)));
        assert_eq!(disk_bytes(""), None);
    }

    #[test]
    fn huge_pages_can_be_disabled() {
        disable_huge_pages().unwrap();
        assert!(rustix::thread::transparent_huge_pages_are_disabled().unwrap());
    }

    #[test]
    fn stat_fields_are_parsed_despite_parentheses_and_spaces_in_the_name() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 4194560 1 2 3 4 120 30 5 6 20 0 9 0 100 200 300";
        assert_eq!(
            [11, 12, 17].map(|index| stat_field(stat, index)),
            [120, 30, 9].map(Some)
        );
        assert_eq!(stat_field("7 (a) S 1", 11), None);
    }

    #[test]
    fn ignored_signals_are_read_from_the_mask() {
        let status = "Name:\ta\nSigBlk:\tffffffffffffffff\nSigIgn:\t0000000000001001\n";
        let found: Vec<i32> = (-1..100)
            .filter(|number| is_signal_ignored(status, *number))
            .collect();
        assert_eq!(found, [1, 13]);
        assert!(!is_signal_ignored("", 1));
        assert!(
            ignores_signal(13),
            "no process of ours wants to end with its reader"
        );
    }

    #[test]
    fn an_open_file_is_counted() {
        let before = process_usage().unwrap();
        let held: Vec<_> = (0..40).map(|_| fs::File::open("/dev/null").unwrap()).collect();
        let after = process_usage().unwrap();
        // Other tests of this process open and close files meanwhile.
        assert!(before.open_files + 20 < after.open_files, "{before:?} {after:?}");
        assert!(after.resident_bytes > 1 << 20 && after.threads >= 1);
        assert!(after.open_files < after.max_open_files);
        drop(held);
    }
}
