//! Predicts the effects of a feature upgrade, and of the failure of a broker, a disk, a rack or a controller.

mod failure;
mod forecast;
mod partition;
#[cfg(test)]
mod tests;
mod upgrade;

pub use failure::{Cost, Failure, NodeFacts, Voter, Weakness};
pub use forecast::Forecast;
pub use upgrade::UpgradePreview;
