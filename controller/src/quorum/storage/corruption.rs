//! Distinguishes corruption of the quorum's files from errors of the machine, which may clear. Only corruption causes a
//! store to be replaced.
//!
//! Throughout this folder, an error of kind `InvalidData` means corruption.

use std::io::{self, ErrorKind};

use crate::quorum::types::corrupt_data;

/// Classifies an error on an existing file that only this process uses. A file that is missing, truncated or a
/// directory is corrupt.
pub fn classify_io_error(fault: io::Error) -> io::Error {
    match fault.kind() {
        ErrorKind::NotFound
        | ErrorKind::AlreadyExists
        | ErrorKind::IsADirectory
        | ErrorKind::NotADirectory
        | ErrorKind::InvalidInput
        | ErrorKind::UnexpectedEof => corrupt_data(&format!("a file is missing or corrupt: {fault}")),
        _ => fault,
    }
}

/// Returns true if the disk or the disk quota is full.
pub fn is_disk_full(fault: &io::Error) -> bool {
    matches!(fault.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// Returns true if a retry may succeed.
pub fn is_transient(fault: &io::Error) -> bool {
    matches!(
        fault.kind(),
        ErrorKind::OutOfMemory | ErrorKind::WouldBlock | ErrorKind::Interrupted | ErrorKind::ResourceBusy
    ) || is_disk_full(fault)
        || is_out_of_descriptors(fault)
}

/// `EMFILE` and `ENFILE` have no `ErrorKind` of their own.
fn is_out_of_descriptors(fault: &io::Error) -> bool {
    matches!(fault.raw_os_error(), Some(23 | 24))
}

/// Returns advice for the operator on how to fix the error.
pub fn operator_hint(fault: &io::Error) -> &'static str {
    match fault.kind() {
        _ if is_disk_full(fault) => "free up space on the disk",
        ErrorKind::PermissionDenied => "give the user that runs this process read and write permission",
        ErrorKind::ReadOnlyFilesystem => "mount the disk read-write",
        ErrorKind::OutOfMemory => "give this process more memory",
        _ if is_out_of_descriptors(fault) => "raise the open file limit (ulimit -n)",
        _ => "there is no sign of damaged data: check the disk and the kernel log",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_and_permission_errors_are_not_corruption() {
        // ENOSPC, EMFILE, ENFILE, ENOMEM, EACCES, EIO
        for code in [28, 24, 23, 12, 13, 5] {
            let fault = classify_io_error(io::Error::from_raw_os_error(code));
            assert_ne!(fault.kind(), ErrorKind::InvalidData, "{fault}");
        }
    }

    #[test]
    fn missing_file_or_wrong_file_type_is_corruption() {
        // ENOENT, EISDIR, ENOTDIR
        for code in [2, 21, 20] {
            let fault = classify_io_error(io::Error::from_raw_os_error(code));
            assert_eq!(fault.kind(), ErrorKind::InvalidData, "{fault}");
        }
    }
}
