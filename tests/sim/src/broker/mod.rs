//! A broker process: the shipped broker, with the simulator in place of its threads, its sockets and its streams to the
//! controllers.
//!
//! ```text
//!  process ────── takes an input, and runs everything until nothing is ready
//!   ├─ lanes ──── in place of the lane and sync threads; cleaner: of the cleaner threads
//!   ├─ session ── the streams to the controllers; metadata_stream: the one with the metadata log
//!   └─ connections ── in place of the sockets; requests, coordinator_requests: the clients' messages as shipped requests
//! ```
//! This module must not touch a log or a coordinator's state, except through the shipped code.

mod cleaner;
mod connections;
mod coordinator_requests;
mod handlers;
mod lanes;
mod lineage_file;
mod log_moves;
mod metadata_stream;
mod process;
mod requests;
mod session;
mod start;
mod state;

pub use self::lineage_file::LineageFile;
pub use self::start::Config;
pub use self::state::Broker;
