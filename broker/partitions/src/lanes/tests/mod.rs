//! Lane tests for a follower that may become leader, on an in-memory disk. One file per subject.

mod checkpoints;
mod failed_sync;
mod full_disk;
mod group_commit;
mod inline_append;
mod lag;
mod missed_marker;
mod power_loss;
mod reports;
