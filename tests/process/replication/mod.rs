//! Replication and failover of partitions: the ISR, the high watermark, leader elections and truncation.

mod crashes;
pub mod elections;
pub mod fixture;
pub mod high_watermark;
pub mod kill_script;
mod kills;
mod losses;
mod lost_hosts;
pub mod lost_isr;
mod min_isr;
mod smoke;
