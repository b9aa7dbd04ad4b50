//! The private APIs of mirrors.

pub mod alter_mirror;
pub mod sync_mirror;

use std::sync::Arc;

use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;

use crate::state::RunningMirrors;

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<Arc<RunningMirrors>> = &[
    (ApiKey::SyncMirror, |raw, mirrors| raw.run_async_with(mirrors, sync_mirror::handle)),
    (ApiKey::AlterMirror, |raw, mirrors| raw.run_async_with(mirrors, alter_mirror::handle)),
];
