//! Tiered storage: commits of remote logs, and turning tiering on and off. The controller never uses the store itself.

mod commit;
mod topic_config;

pub use self::commit::{commit, replace};
pub use self::topic_config::{alter_topic, apply_diskless_default, check_available, drop_unfinalised_keys};
