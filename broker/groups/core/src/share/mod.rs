//! The members of share groups (KIP-932). The delivery of their records is in [`share_groups_core`].
//!
//! ```text
//!  a member subscribes     the share coordinator     the assignor runs     the member's next heartbeat
//!  ────► initializing ───► initialized ────────────► target assignment ──► current assignment
//! ```
//! Members may share a partition, so none waits for another to give one up.

mod assignor;
mod group;
mod heartbeat;
mod load;
mod offsets;
mod state_partitions;
mod target;

pub(super) use self::group::ShareGroup;
pub(super) use self::heartbeat::validate_heartbeat;
pub(super) use self::load::LoadedShareGroup;
