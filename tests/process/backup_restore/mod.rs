//! Metadata backups, and the restore of a cluster that has lost its metadata or objects of its bucket.

pub mod each_object;
mod lost_metadata;
mod lost_objects;
pub mod manual;
mod metadata_backup;
mod object_store;
mod retention;
mod smoke;
