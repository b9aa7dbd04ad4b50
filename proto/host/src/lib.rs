//! Ask the machine: disk, clock, entropy, configuration file and environment.
//!
//! This is the only crate of the project that names `std::fs` or a clock. Everything else gets a [`Disk`], a
//! [`Clock`] or an [`Entropy`] handed in, so that the same code runs on the real machine ([`OsDisk`],
//! [`OsClock`], [`OsEntropy`]) and inside a simulation ([`SimDisk`], [`SimClock`], [`SeededEntropy`]).
//!
//! What must never be in it: a domain noun (topic, partition, broker, record), a decision, async.
#![deny(clippy::unwrap_used)]

mod bind;
mod clock;
mod descriptors;
mod disk;
mod ending;
mod entropy;
mod linked_dir;
mod lock_file;
mod memory;
mod os_disk;
mod private_file;
mod process;
mod processes;
mod replaced;
mod settings;
mod sim_disk;
mod terminal;
mod text;

pub use bind::cannot_bind;
pub use clock::{Clock, OsClock, SimClock, WallMs};
pub use descriptors::{Room, room_behind, take_all_descriptors};
pub use disk::{Disk, EntryKind, File, LockGuard, OpenHow, PathEntry, replace_file};
pub use ending::Ending;
pub use entropy::{Entropy, OsEntropy, SeededEntropy};
pub use lock_file::is_same_file;
pub use memory::memory_granted;
pub use os_disk::OsDisk;
pub use private_file::{give_to, replace_private_file};
pub use process::{ProcessUsage, give_way, ignores_signal, usage_of_this_process, without_huge_pages};
pub use processes::{Launch, Process, listening};
pub use replaced::{FileMark, read_marked};
pub use settings::{CONFIG_FILE_BYTES_MAX, environment, read_config_file, variable};
pub use sim_disk::{Change, SimDisk, SyncFault};
pub use terminal::stderr_takes_colour;
pub use text::{encoding_of, text_of};
