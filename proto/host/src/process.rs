//! What this process takes of the machine.

use std::fs;
use std::io;
use std::time::Duration;

/// A look at this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessUsage {
    /// Memory that is in use and in RAM.
    pub resident_bytes: u64,
    /// Processor time of all threads since the start.
    pub cpu: Duration,
    /// Descriptors that are open.
    pub open_files: u64,
    /// How many may be.
    pub max_open_files: u64,
    /// Threads.
    pub threads: u64,
    /// Bytes read from disks and written to them, where the kernel counts that.
    pub disk_bytes: Option<(u64, u64)>,
}

/// Looks at this process.
///
/// # Errors
/// Where the system does not tell.
pub fn process_usage() -> io::Result<ProcessUsage> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let statm = fs::read_to_string("/proc/self/statm")?;
    let required = |number: Option<u64>| number.ok_or(io::ErrorKind::InvalidData);
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    Ok(ProcessUsage {
        resident_bytes: required(resident_bytes(&statm))?,
        cpu: cpu_time(&stat).ok_or(io::ErrorKind::InvalidData)?,
        // The listing itself is open while it is read.
        open_files: (fs::read_dir("/proc/self/fd")?.count() as u64).saturating_sub(1),
        max_open_files: limit.current.unwrap_or(u64::MAX),
        threads: required(stat_field(&stat, 17))?,
        disk_bytes: disk_bytes(&fs::read_to_string("/proc/self/io").unwrap_or_default()),
    })
}

fn disk_bytes(io: &str) -> Option<(u64, u64)> {
    let number = |name: &str| {
        io.lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    };
    number("read_bytes:").zip(number("write_bytes:"))
}

/// From now on the calling thread gets about a tenth of a processor that others want too. Where that is refused, it stays as it is.
pub fn lower_thread_priority() {
    const NICE_INCREMENT: i32 = 10;
    // On Linux every thread has a niceness of its own.
    let _ = rustix::process::nice(NICE_INCREMENT);
}

/// Whether this process ignores a signal, as whoever began it chose: `nohup` does so with SIGHUP. Not where the system does
/// not tell.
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
    0 < mask.unwrap_or(0) & bit.unwrap_or(0)
}

/// Has the kernel back this process's memory with pages of the usual size only, from now on.
///
/// An allocator that asks for huge pages holds several times what is in use where thousands of small things live, and the
/// first touch of each is a stall while the kernel makes room for it.
///
/// # Errors
/// Where the kernel has no such choice; nothing is different then.
pub fn disable_huge_pages() -> io::Result<()> {
    Ok(rustix::thread::disable_transparent_huge_pages(true)?)
}

/// User and system time, of what `/proc/ID/stat` says.
pub(crate) fn cpu_time(stat: &str) -> Option<Duration> {
    let ticks = stat_field(stat, 11)? + stat_field(stat, 12)?;
    let ticks_per_second = rustix::param::clock_ticks_per_second().max(1);
    Some(Duration::from_millis(ticks * 1_000 / ticks_per_second))
}

/// Memory in RAM, of what `/proc/ID/statm` says.
pub(crate) fn resident_bytes(statm: &str) -> Option<u64> {
    let pages: u64 = statm.split(' ').nth(1)?.parse().ok()?;
    Some(pages * rustix::param::page_size() as u64)
}

/// A number behind the name of a process, which may hold anything.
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
        assert!(1 << 20 < after.resident_bytes && 1 <= after.threads);
        assert!(after.open_files < after.max_open_files);
        drop(held);
    }
}
