//! The options of `cargo sim` that shape a plan. The tests name their runs with the same options.

use std::time::Duration;

use crate::plan::{Constraints, Extension, FaultKind, ScriptedFault, Topology};

/// Overrides of what a seed would generate.
#[derive(clap::Args)]
pub struct PlanArguments {
    /// Inject only these kinds of fault, by name.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Controllers and brokers, as in `3+5`.
    #[arg(long)]
    topology: Option<String>,
    /// Keep only the faults at these indexes of the plan. An empty list keeps none.
    #[arg(long, value_delimiter = ',')]
    faults: Option<Vec<String>>,
    /// Maximum duration of the safety phase, in milliseconds.
    #[arg(long)]
    safety_ms: Option<u64>,
    /// Leave out these later extensions of the plan, so that a seed behaves as it did before they were added.
    #[arg(long, value_delimiter = ',')]
    without: Vec<String>,
    /// Run a minute of benign faults in which no host is lost and no running broker may be fenced.
    #[arg(long)]
    trouble: bool,
    /// Give every run tiered topics.
    #[arg(long)]
    tiered: bool,
    /// Give every run diskless topics.
    #[arg(long)]
    diskless: bool,
    /// Give every run a mirror.
    #[arg(long)]
    mirror: bool,
    /// Give every run a mirror of a compacted topic.
    #[arg(long)]
    compacted_mirror: bool,
    /// Give every run a balancer, and four to six brokers.
    #[arg(long)]
    balancer: bool,
    /// Give every run a producer that follows librdkafka's rules.
    #[arg(long)]
    librdkafka: bool,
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
        let mut only = Vec::new();
        for name in &self.only {
            only.push(name.parse::<FaultKind>()?);
        }
        // Some kinds of fault bring their workload with them.
        for fault in &self.script {
            if !only.contains(&fault.kind) {
                only.push(fault.kind);
            }
        }
        let without = self.without.iter().map(|name| parse_extension(name));
        Ok(Constraints {
            only: if only.is_empty() { None } else { Some(only) },
            topology: self.topology.as_deref().map(parse_topology).transpose()?,
            faults: self.faults.as_deref().map(parse_indexes).transpose()?,
            safety_max: self.safety_ms.map(Duration::from_millis),
            without: without.collect::<Result<_, _>>()?,
            benign_faults: self.trouble,
            tiered: self.tiered,
            diskless: self.diskless,
            mirror: self.mirror,
            compacted_mirror: self.compacted_mirror,
            balancer: self.balancer,
            librdkafka: self.librdkafka,
            script: self.script.clone(),
            order: self.order,
        })
    }
}

fn parse_extension(name: &str) -> Result<Extension, String> {
    Extension::from_name(name).ok_or_else(|| {
        let names: Vec<&str> = Extension::ALL.iter().map(|extension| extension.name()).collect();
        format!("{name} cannot be left out; {} can", names.join(", "))
    })
}

fn parse_topology(text: &str) -> Result<Topology, String> {
    let invalid = || format!("{text} is no topology: 3+5 is 3 controllers and 5 brokers");
    let (controllers, brokers) = text.split_once('+').ok_or_else(invalid)?;
    let controllers: usize = controllers.parse().map_err(|_| invalid())?;
    let brokers: usize = brokers.parse().map_err(|_| invalid())?;
    if !(1..=5).contains(&controllers) || !(1..=7).contains(&brokers) {
        return Err("1 to 5 controllers and 1 to 7 brokers".to_owned());
    }
    Ok(Topology { controllers, brokers })
}

fn parse_indexes(indexes: &[String]) -> Result<Vec<usize>, String> {
    indexes
        .iter()
        .filter(|index| !index.is_empty())
        .map(|index| index.parse().map_err(|_| "faults are numbers".to_owned()))
        .collect()
}
