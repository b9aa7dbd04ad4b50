//! The cells that are compared, by name.

/// Partitions of the topic of every load.
pub const PARTITIONS: i32 = 12;

/// How hard a cluster is driven.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoadMode {
    /// As many records as it takes, then read back.
    Full,
    /// Half of what Apache Kafka took at full load, as an open loop, read as it comes.
    Half,
    /// 10,000 records a second without lingering, so that requests are small; nobody reads.
    Small,
    /// 1,000 records a second without lingering, read as they come.
    Calm,
    /// No load: a broker with 10,000 partitions is started again.
    Restart,
}

/// How clients speak to brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecurityProtocol {
    /// In plain text.
    Plaintext,
    /// By TLS.
    Tls,
}

/// A cluster that cells need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterSetup {
    /// Replicas, and so brokers and controllers.
    pub nodes: u8,
    /// How clients speak to it.
    pub protocol: SecurityProtocol,
}

/// One comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scenario {
    /// What it is called.
    pub name: &'static str,
    /// On which cluster.
    pub setup: ClusterSetup,
    /// Bytes of a value.
    pub record_size: usize,
    /// How hard.
    pub mode: LoadMode,
}

const fn scenario(name: &'static str, nodes: u8, record_size: usize, mode: LoadMode) -> Scenario {
    let protocol = SecurityProtocol::Plaintext;
    Scenario {
        name,
        setup: ClusterSetup { nodes, protocol },
        record_size,
        mode,
    }
}

/// The same over TLS.
const fn over_tls(name: &'static str, mut plain: Scenario) -> Scenario {
    plain.name = name;
    plain.setup.protocol = SecurityProtocol::Tls;
    plain
}

/// All of them. Names that begin alike stand together.
pub const SCENARIOS: [Scenario; 14] = [
    scenario("rf1-100b-full", 1, 100, LoadMode::Full),
    scenario("rf1-100b-half", 1, 100, LoadMode::Half),
    scenario("rf1-1k-full", 1, 1024, LoadMode::Full),
    scenario("rf1-1k-half", 1, 1024, LoadMode::Half),
    scenario("rf1-1k-small", 1, 1024, LoadMode::Small),
    scenario("rf1-1k-calm", 1, 1024, LoadMode::Calm),
    scenario("rf3-100b-full", 3, 100, LoadMode::Full),
    scenario("rf3-100b-half", 3, 100, LoadMode::Half),
    scenario("rf3-1k-full", 3, 1024, LoadMode::Full),
    scenario("rf3-1k-half", 3, 1024, LoadMode::Half),
    scenario("rf3-1k-small", 3, 1024, LoadMode::Small),
    scenario("rf3-1k-calm", 3, 1024, LoadMode::Calm),
    over_tls("tls-rf1-1k-full", scenario("", 1, 1024, LoadMode::Full)),
    scenario("restart", 1, 100, LoadMode::Restart),
];

/// The cells whose names begin so.
///
/// # Errors
/// A sentence with all names, where none does.
pub fn by_prefix(text: &str) -> Result<&'static [Scenario], String> {
    const ALL: &[Scenario] = &SCENARIOS;
    let matches_prefix = |scenario: &Scenario| scenario.name.starts_with(text);
    let first = ALL.iter().position(matches_prefix);
    let count = ALL.iter().filter(|scenario| matches_prefix(scenario)).count();
    first.map(|first| &ALL[first..first + count]).ok_or_else(|| {
        let names: Vec<&str> = ALL.iter().map(|scenario| scenario.name).collect();
        format!("expected one of {}, or a prefix of these names", names.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_are_selected_by_name_prefix() {
        assert_eq!(by_prefix("rf3-1k-half").unwrap(), &SCENARIOS[9..10]);
        assert_eq!(by_prefix("tls").unwrap(), &SCENARIOS[12..13]);
        assert_eq!(by_prefix("rf1").unwrap(), &SCENARIOS[..6]);
        assert_eq!(by_prefix("rf1-100b").unwrap().len(), 2);
        assert!(by_prefix("rf2").is_err());
    }
}
