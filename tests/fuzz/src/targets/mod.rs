//! The targets, one in each file.

mod batches;
mod cluster_files;
mod coordinator_records;
mod jaas;
mod metadata_records;
mod objects;
mod properties;
mod requests;
mod telemetry;

use crate::target::Target;

macro_rules! targets {
    ($($module:ident),*) => {
        &[$(Target { name: stringify!($module), seeds: $module::seeds, parse: $module::parse }),*]
    };
}

/// All targets.
pub const TARGETS: &[Target] = targets!(
    batches,
    cluster_files,
    coordinator_records,
    jaas,
    metadata_records,
    objects,
    properties,
    requests,
    telemetry
);
