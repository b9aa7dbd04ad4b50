//! Overrides of what a seed would generate, and the decision whether a run has a feature.

use std::str::FromStr;
use std::time::Duration;

use super::{FaultKind, Feature, ScriptedFault};
use crate::rng::Rng;

/// The number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Topology {
    /// Controllers: 1 to 5.
    pub controllers: usize,
    /// Brokers: 1 to 7.
    pub brokers: usize,
}

impl FromStr for Topology {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("{text} is no topology: 3+5 is 3 controllers and 5 brokers");
        let (controllers, brokers) = text.split_once('+').ok_or_else(invalid)?;
        let controllers: usize = controllers.parse().map_err(|_| invalid())?;
        let brokers: usize = brokers.parse().map_err(|_| invalid())?;
        if !(1..=5).contains(&controllers) || !(1..=7).contains(&brokers) {
            return Err("1 to 5 controllers and 1 to 7 brokers".to_owned());
        }
        Ok(Self { controllers, brokers })
    }
}

/// Overrides of what the seed would generate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Constraints {
    /// Only these kinds of faults.
    pub only: Option<Vec<FaultKind>>,
    pub topology: Option<Topology>,
    /// Only the faults at these indexes of the plan.
    pub faults: Option<Vec<usize>>,
    /// Maximum duration of the safety phase.
    pub safety_max: Option<Duration>,
    /// The features that every run has.
    pub with: Vec<Feature>,
    /// The features that no seed draws.
    pub without: Vec<Feature>,
    /// Replace the seed's faults with a minute of benign faults that lose no host.
    pub benign_faults: bool,
    /// These faults replace the seed's, unless the list is empty.
    pub script: Vec<ScriptedFault>,
    /// Selects one of the orders in which the events of the same plan can happen.
    pub order: u64,
}

impl Constraints {
    /// Returns the constraints under which a seed draws from these features only.
    #[must_use]
    pub fn from_features(features: &[Feature]) -> Self {
        let all = Feature::ALL.iter().copied();
        Self {
            without: all.filter(|feature| !features.contains(feature)).collect(),
            ..Self::default()
        }
    }

    /// Returns the features that a seed may draw.
    pub fn features(&self) -> impl Iterator<Item = Feature> {
        let all = Feature::ALL.iter().copied();
        all.filter(|feature| self.allows(*feature))
    }

    pub(super) fn allows(&self, feature: Feature) -> bool {
        !self.without.contains(&feature)
    }

    pub(super) fn requires(&self, kind: FaultKind) -> bool {
        self.only.as_ref().is_some_and(|only| only.contains(&kind))
    }

    /// Returns true if the run of this seed is among the share of runs that have a feature.
    pub(super) fn draws(&self, seed: u64, feature: Feature, per_mille: u64) -> bool {
        self.with.contains(&feature)
            || (self.allows(feature) && Rng::new(seed, &feature.stream()).per_mille(per_mille))
    }

    /// Like [`Self::draws`], for a workload that has its own kinds of fault. A list of faults decides instead of the seed.
    pub(super) fn draws_workload(&self, seed: u64, feature: Feature, per_mille: u64) -> bool {
        let Some(only) = &self.only else {
            return self.draws(seed, feature, per_mille);
        };
        self.with.contains(&feature) || only.iter().any(|kind| kind.feature() == Some(feature))
    }

    /// Like [`Self::draws_workload`], for a workload that exists for one kind of fault and draws by that name.
    pub(super) fn draws_fault(&self, seed: u64, kind: FaultKind, per_mille: u64) -> bool {
        if self.only.is_some() {
            return self.requires(kind);
        }
        kind.feature().is_some_and(|feature| self.allows(feature))
            && Rng::new(seed, &format!("with {}", kind.name())).per_mille(per_mille)
    }
}
