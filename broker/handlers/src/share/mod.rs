//! Share groups: their members, the delivery of their records, their offsets, and the share coordinator's APIs.

mod access;
mod acknowledgements;
pub mod alter_share_group_offsets;
pub mod delete_share_group_offsets;
pub mod describe_share_group_offsets;
mod in_flight;
mod session;
pub mod share_acknowledge;
pub mod share_fetch;
pub mod share_group_describe;
pub mod share_group_heartbeat;
pub mod share_state;
