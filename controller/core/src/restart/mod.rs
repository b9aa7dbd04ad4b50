//! Planned restarts. A node gets a restart lease only if the cluster can spare it together with all other holders. The
//! grant is a record, so two requests can never both rely on the same replica.
//!
//! [`safety`] has the rule, [`lease`] and [`shutdown`] apply it, and [`expiry`] ends leases.

pub mod expiry;
pub mod lease;
pub mod maintenance;
pub mod safety;
pub mod shutdown;
