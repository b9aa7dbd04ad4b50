//! Tells damage, which the files of the quorum carry in themselves, from trouble that the machine has and may lose: only
//! the first ever sets a store aside.
//!
//! Errors of the kind `InvalidData` are damage, wherever they go in this folder.

use std::io::{self, ErrorKind};

use crate::quorum::types::corrupt_data;

/// What an error on files that are ours alone, and that were there before, comes to. One that is gone, that ends too early
/// or that is a folder is damaged.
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

/// Whether there is no room left for this process.
pub fn is_disk_full(fault: &io::Error) -> bool {
    matches!(fault.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// Whether the machine may give later what it did not give now.
pub fn is_transient(fault: &io::Error) -> bool {
    matches!(
        fault.kind(),
        ErrorKind::OutOfMemory | ErrorKind::WouldBlock | ErrorKind::Interrupted | ErrorKind::ResourceBusy
    ) || is_disk_full(fault)
        || is_out_of_descriptors(fault)
}

/// `EMFILE` and `ENFILE` have no kind of their own.
fn is_out_of_descriptors(fault: &io::Error) -> bool {
    matches!(fault.raw_os_error(), Some(23 | 24))
}

/// What an operator can do about trouble, before or while this process tries again.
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
