//! The options of `cargo sim` that shape a plan. The tests name their runs with the same options.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};

use crate::plan::{Constraints, FaultKind, Feature, ScriptedFault, Topology};

/// The features that `--with` can give to every run.
const FORCIBLE: [&str; 6] = [
    "tiering",
    "diskless",
    "mirror",
    "compacted-mirror",
    "balancer",
    "librdkafka",
];

/// Overrides of what a seed would generate.
#[derive(clap::Args)]
pub struct PlanArguments {
    /// Draw only from these features: a list of names and `base`, or `none`. A run that is kept as a test needs it.
    #[arg(long, value_parser = parse_features)]
    pub features: Option<Constraints>,
    /// Give every run these features.
    #[arg(long, value_delimiter = ',')]
    #[arg(value_parser = PossibleValuesParser::new(FORCIBLE).try_map(|name| name.parse::<Feature>()))]
    with: Vec<Feature>,
    /// Do not draw these features.
    #[arg(long, value_delimiter = ',')]
    without: Vec<Feature>,
    /// Inject only these kinds of fault, by name.
    #[arg(long, value_delimiter = ',')]
    only: Vec<FaultKind>,
    /// Controllers and brokers, as in `3+5`.
    #[arg(long)]
    topology: Option<Topology>,
    /// Keep only the faults at these indexes of the plan. An empty list keeps none.
    #[arg(long, value_delimiter = ',')]
    faults: Option<Vec<String>>,
    /// Maximum duration of the safety phase, in milliseconds.
    #[arg(long)]
    safety_ms: Option<u64>,
    /// Run a minute of benign faults in which no host is lost and no running broker may be fenced.
    #[arg(long)]
    trouble: bool,
    /// Inject exactly these faults, each as KIND@START_MS+DURATION_MS, and optionally /BROKER_ID or /controller.
    #[arg(long, value_delimiter = ',')]
    script: Vec<ScriptedFault>,
    /// Keep the seed's plan, and choose another order of events.
    #[arg(long, default_value_t = 0)]
    order: u64,
}

impl PlanArguments {
    /// Returns the constraints that the options describe.
    ///
    /// # Errors
    /// Names the value that is invalid.
    pub fn constraints(&self) -> Result<Constraints, String> {
        let mut only = self.only.clone();
        // Some kinds of fault bring their workload with them.
        for fault in &self.script {
            if !only.contains(&fault.kind) {
                only.push(fault.kind);
            }
        }
        let pinned = self.features.clone().unwrap_or_default();
        Ok(Constraints {
            only: if only.is_empty() { None } else { Some(only) },
            topology: self.topology,
            faults: self.faults.as_deref().map(parse_indexes).transpose()?,
            safety_max: self.safety_ms.map(Duration::from_millis),
            with: self.with.clone(),
            without: [pinned.without, self.without.clone()].concat(),
            benign_faults: self.trouble,
            script: self.script.clone(),
            order: self.order,
        })
    }
}

fn parse_features(list: &str) -> Result<Constraints, String> {
    let mut features = Vec::new();
    for name in list.split(',') {
        match name {
            "none" => {}
            "base" => features.extend(Feature::BASE),
            _ => features.push(name.parse()?),
        }
    }
    Ok(Constraints::from_features(&features))
}

fn parse_indexes(indexes: &[String]) -> Result<Vec<usize>, String> {
    indexes
        .iter()
        .filter(|index| !index.is_empty())
        .map(|index| index.parse().map_err(|_| "faults are numbers".to_owned()))
        .collect()
}
