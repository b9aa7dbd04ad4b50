//! Starting and stopping nodes: controlled shutdown, readiness and rolling restarts.

pub mod broker_process;
pub mod in_cluster;
pub mod readiness;
mod roll;
pub mod roll_under_load;
mod smoke;
pub mod stock_clients;
pub mod suite;
