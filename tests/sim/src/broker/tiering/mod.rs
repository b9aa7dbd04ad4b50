//! Tiered storage in a broker process: executes the steps of [`remote_log`].

mod driver;
mod leader;
mod reads;
mod replica;
mod requests;
mod state;

pub(super) use self::state::Tiering;
