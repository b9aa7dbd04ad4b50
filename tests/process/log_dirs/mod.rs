//! A broker's local storage: log directories, segment files, the journal, and disks that fill up or fail.

mod cordons;
pub mod damaged_batches;
mod damaged_files;
mod empty_logs;
mod failures;
mod file_size_limit;
pub mod host_faults;
mod journal;
pub mod journal_speed;
mod reserve;
pub mod segment_format;
mod volumes;
