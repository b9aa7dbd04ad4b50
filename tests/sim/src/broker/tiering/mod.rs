//! Tiered storage in a broker process: executes the steps of [`remote_log`].

mod diskless;
mod driver;
mod leader;
mod reads;
mod replica;
mod requests;
mod scan;
mod state;
mod wal;

pub(super) use self::scan::{RemoteScan, ScanProgress};
pub(super) use self::state::Tiering;
