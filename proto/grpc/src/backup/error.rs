//! The reasons why a file is not a usable backup.

/// The reason why a backup cannot be used. It displays as one line that follows the file's name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BackupError {
    #[error("the file is empty; the command that should have written it has failed")]
    Empty,
    #[error("the file is compressed with {0}; decompress it first")]
    Compressed(&'static str),
    #[error(
        "the backup is damaged: it was copied as text, which changed its line endings or its encoding; copy \
         the original again in binary mode, and without a terminal"
    )]
    CopiedAsText,
    #[error("the file is not a Millrace metadata backup; `millrace metadata backup` writes one")]
    NotABackup,
    #[error("the backup has format version {0}, which this release cannot read; use a newer release")]
    UnknownVersion(u32),
    #[error("the backup is truncated: it has {found} bytes, but needs {expected}; use another copy")]
    Truncated { found: u64, expected: u64 },
    #[error("the backup is damaged: {0}; use another copy")]
    Damaged(&'static str),
    #[error("this release cannot replay the backup, which release {release} took: {reason}")]
    NotReplayable { release: String, reason: String },
}
