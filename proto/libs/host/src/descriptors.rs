//! The file descriptor limit, and the reserve at its upper end.
//!
//! Clients control the number of sockets, but logs, replication, the quorum and probes need descriptors too. So the
//! last quarter is not available to clients. This module must not open or close anything.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The maximum number of descriptors reserved from clients.
const MAX_RESERVED_FDS: u64 = 16_384;

/// The headroom left above a newly opened descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FdHeadroom {
    /// Enough for any connection.
    Available,
    /// Within the reserve: enough only for connections that this process needs to do its work.
    Reserved,
    /// The remaining descriptors are needed for files.
    Exhausted,
}

/// Raises the soft descriptor limit to the hard limit, and returns it. The soft limit is low only for the sake of old
/// programs, and any process may raise it.
///
/// # Errors
/// Returns the system error. The limit is then unchanged.
pub fn raise_fd_limit() -> io::Result<u64> {
    let limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum {
        let raised = Rlimit {
            current: limit.maximum,
            maximum: limit.maximum,
        };
        setrlimit(Resource::Nofile, raised)?;
    }
    Ok(limit.maximum.unwrap_or(u64::MAX))
}

/// Returns the headroom above a descriptor that was just opened. The system allocates the lowest free number, so all
/// lower ones are in use.
#[must_use]
pub fn fd_headroom(opened: &impl AsFd) -> FdHeadroom {
    let fd = u64::try_from(opened.as_fd().as_raw_fd()).unwrap_or(0);
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    headroom(fd, limit)
}

fn headroom(fd: u64, limit: u64) -> FdHeadroom {
    let reserve = (limit / 4).min(MAX_RESERVED_FDS);
    if fd < limit - reserve {
        FdHeadroom::Available
    } else if fd < limit - reserve / 2 {
        FdHeadroom::Reserved
    } else {
        FdHeadroom::Exhausted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fd_reserve_grows_with_the_limit_up_to_a_cap() {
        let last_of =
            |room_is: FdHeadroom, limit: u64| (0..limit).rev().find(|fd| headroom(*fd, limit) == room_is);
        for (limit, enough, reserved) in [(64, 47, 55), (400, 299, 349), (1_048_576, 1_032_191, 1_040_383)] {
            assert_eq!(last_of(FdHeadroom::Available, limit), Some(enough));
            assert_eq!(last_of(FdHeadroom::Reserved, limit), Some(reserved));
            assert_eq!(last_of(FdHeadroom::Exhausted, limit), Some(limit - 1));
        }
        assert_eq!(headroom(5000, u64::MAX), FdHeadroom::Available);
    }

    /// Otherwise the soft limit would cap the number of a broker's clients.
    #[test]
    fn raise_fd_limit_raises_the_soft_limit_to_the_hard_limit() {
        let limit = raise_fd_limit().unwrap();
        assert_eq!(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX), limit);
        assert_eq!(fd_headroom(&io::stderr()), FdHeadroom::Available);
    }
}
