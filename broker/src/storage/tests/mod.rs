//! What a lane does with a partition that follows and begins to lead, on a disk in memory: a file for each subject.

mod failed_sync;
mod full_disk;
mod inline_append;
mod lag;
mod power_loss;
