//! Names and levels of features.

use crate::record::{ConfigResource, LevelRange, Record};

/// The feature that gates the contents of the metadata log and of the protocol between nodes.
pub const METADATA_VERSION: &str = "metadata.version";

/// At level 1 and above, replicas that left the ISR with all committed data may become leader (R3.30).
pub const ELIGIBLE_LEADER_REPLICAS: &str = "eligible.leader.replicas.version";

/// At level 2, each transaction has its own producer epoch, and brokers add partitions on behalf of clients.
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// At level 1, brokers serve consumer groups with the server-side rebalance protocol, and write their records (G-27).
pub const GROUP_VERSION: &str = "group.version";

/// At level 1, brokers serve share groups and write their records. Level 2 adds dead-letter topics (H-1, H-14).
pub const SHARE_VERSION: &str = "share.version";

/// At level 1, brokers serve streams groups and write their records (Z-1).
pub const STREAMS_VERSION: &str = "streams.version";

/// The feature that gates records that Kafka or the first Millrace release lacks. [`super::RequiredLevel`] lists them.
pub const MILLRACE_VERSION: &str = "millrace.version";

/// Kafka's quorum feature. In Millrace, the voters can always be changed.
pub const KRAFT_VERSION: &str = "kraft.version";

/// The configuration key for the number of in-sync replicas that a write needs.
pub const MIN_ISR_CONFIG: &str = "min.insync.replicas";

/// 4.0-IV3, the lowest supported `metadata.version`.
pub const METADATA_VERSION_MIN: i16 = 25;

/// 4.4-IV2, the highest supported `metadata.version`.
pub const METADATA_VERSION_MAX: i16 = 33;

/// The feature levels that a node supports, sorted by name.
pub type SupportedFeatures = Vec<(String, LevelRange)>;

/// 4.1-IV0. A cluster bootstrapped at this level or later has the ELR enabled by default.
const ELR_DEFAULT_SINCE: i16 = 26;

/// 4.2-IV0 and 4.4-IV0. A cluster bootstrapped at these levels has `share.version` 1 and 2 by default.
const SHARE_DEFAULTS_SINCE: [i16; 2] = [28, 31];

/// 4.2-IV1. A cluster bootstrapped at this level or later has `streams.version` 1 by default.
const STREAMS_DEFAULT_SINCE: i16 = 29;

const SUPPORTED: &[(&str, LevelRange)] = &[
    (ELIGIBLE_LEADER_REPLICAS, LevelRange { min: 0, max: 1 }),
    (GROUP_VERSION, LevelRange { min: 0, max: 1 }),
    (
        METADATA_VERSION,
        LevelRange {
            min: METADATA_VERSION_MIN,
            max: METADATA_VERSION_MAX,
        },
    ),
    (MILLRACE_VERSION, LevelRange { min: 0, max: 16 }),
    (SHARE_VERSION, LevelRange { min: 0, max: 2 }),
    (STREAMS_VERSION, LevelRange { min: 0, max: 1 }),
    (TRANSACTION_VERSION, LevelRange { min: 0, max: 2 }),
];

/// The name of each `metadata.version` level, and whether the metadata format changed there. A downgrade cannot cross a
/// format change (R4.82).
const METADATA_VERSIONS: &[(i16, &str, MetadataFormat)] = &[
    (25, "4.0-IV3", MetadataFormat::Same),
    (26, "4.1-IV0", MetadataFormat::Same),
    (27, "4.1-IV1", MetadataFormat::Same),
    (28, "4.2-IV0", MetadataFormat::Same),
    (29, "4.2-IV1", MetadataFormat::Same),
    (30, "4.3-IV0", MetadataFormat::Changed),
    (31, "4.4-IV0", MetadataFormat::Same),
    (32, "4.4-IV1", MetadataFormat::Changed),
    (33, "4.4-IV2", MetadataFormat::Changed),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MetadataFormat {
    Same,
    Changed,
}

/// Returns the feature levels that this build supports, sorted by name. Brokers register with them.
#[must_use]
pub fn supported_features() -> SupportedFeatures {
    SUPPORTED
        .iter()
        .map(|(name, range)| ((*name).to_owned(), *range))
        .collect()
}

/// Returns the levels that every release supports. They are assumed for a controller that reports none.
#[must_use]
pub fn first_release_features() -> SupportedFeatures {
    let levels = [(ELIGIBLE_LEADER_REPLICAS, 0, 1), (METADATA_VERSION, 25, 33)];
    levels
        .map(|(name, min, max)| (name.to_owned(), LevelRange { min, max }))
        .into()
}

/// Returns the level range of a feature, if it is supported.
#[must_use]
pub fn supported_range(name: &str) -> Option<LevelRange> {
    SUPPORTED
        .iter()
        .find(|(supported, _)| *supported == name)
        .map(|(_, range)| *range)
}

/// Returns true if this build supports the feature at this level. An unsupported feature can only be at level 0.
#[must_use]
pub fn is_supported(name: &str, level: i16) -> bool {
    supported_range(name).map_or(level == 0, |range| range.contains(level))
}

/// Returns the release name of a `metadata.version` level, such as `4.4-IV2`.
#[must_use]
pub fn metadata_version_name(level: i16) -> Option<&'static str> {
    METADATA_VERSIONS
        .iter()
        .find(|(number, ..)| *number == level)
        .map(|(_, name, _)| *name)
}

/// Formats a level as Kafka's tools do.
#[must_use]
pub fn format_level(name: &str, level: i16) -> String {
    match metadata_version_name(level) {
        Some(release) if name == METADATA_VERSION => release.to_owned(),
        _ => level.to_string(),
    }
}

/// Parses a level of a supported feature. It is a number or, for `metadata.version`, a name such as `4.1-IV0`, or `4.1`
/// for the newest level of that release.
///
/// # Errors
/// A message that lists the allowed values.
pub fn parse_level(name: &str, text: &str) -> Result<i16, String> {
    let Some(levels) = supported_range(name) else {
        let names: Vec<&str> = SUPPORTED.iter().map(|(name, _)| *name).collect();
        return Err(format!(
            "{name:?} is not a supported feature; the supported features are {}",
            names.join(", ")
        ));
    };
    let text = text.trim();
    // 4.4.0 belongs to release 4.4.
    let release = text.splitn(3, '.').take(2).collect::<Vec<_>>().join(".");
    let matches_release =
        |known: &str| known.eq_ignore_ascii_case(text) || known.split('-').next() == Some(&release);
    let by_release = METADATA_VERSIONS
        .iter()
        .rev()
        .find(|(_, known, _)| name == METADATA_VERSION && matches_release(known));
    let level = by_release.map(|(level, ..)| *level).or_else(|| text.parse().ok());
    level.filter(|level| levels.contains(*level)).ok_or_else(|| {
        format!(
            "this release supports {name} {} to {}, not {text:?}",
            format_level(name, levels.min),
            format_level(name, levels.max)
        )
    })
}

/// Returns the levels above `from`, up to and including `to`, at which the metadata format changed (R4.82).
pub fn format_changes(from: i16, to: i16) -> impl Iterator<Item = i16> {
    let changed = METADATA_VERSIONS
        .iter()
        .filter(|(.., format)| *format == MetadataFormat::Changed);
    changed
        .map(|(level, ..)| *level)
        .filter(move |level| from < *level && *level <= to)
}

/// Returns the first records of a new cluster (R5.31, R5.61). They set the `requested` levels, or else the newest that
/// fit the `metadata.version`. With the ELR enabled, they also set the cluster-wide `min.insync.replicas` that the ELR
/// depends on.
#[must_use]
pub fn bootstrap_records(min_isr: u32, requested: &[(String, i16)]) -> Vec<Record> {
    let given = |name: &str| {
        requested
            .iter()
            .find(|(requested, _)| requested == name)
            .map(|(_, level)| *level)
    };
    let version = given(METADATA_VERSION).unwrap_or(METADATA_VERSION_MAX);
    let elr = given(ELIGIBLE_LEADER_REPLICAS).unwrap_or((version >= ELR_DEFAULT_SINCE).into());
    // Users set `millrace.version` so that an older release can join, and those releases may lack the group features.
    let is_unpinned = given(MILLRACE_VERSION).is_none();
    let groups = given(GROUP_VERSION).unwrap_or(is_unpinned.into());
    let share_levels = SHARE_DEFAULTS_SINCE.map(|since| i16::from(is_unpinned && since <= version));
    let share = given(SHARE_VERSION).unwrap_or(share_levels.iter().sum());
    let streams = given(STREAMS_VERSION).unwrap_or((is_unpinned && version >= STREAMS_DEFAULT_SINCE).into());
    let derived = [
        (METADATA_VERSION, version),
        (ELIGIBLE_LEADER_REPLICAS, elr),
        (GROUP_VERSION, groups),
        (SHARE_VERSION, share),
        (STREAMS_VERSION, streams),
    ];
    let others = SUPPORTED
        .iter()
        .filter(|(name, _)| derived.iter().all(|(other, _)| other != name));
    let levels = derived
        .into_iter()
        .chain(others.map(|(name, range)| (*name, given(name).unwrap_or(range.max))));
    let enabled = levels.filter(|(_, level)| *level > 0);
    let set = enabled.map(|(name, level)| Record::FeatureLevelSet {
        name: name.to_owned(),
        level,
    });
    let min_isr_record = (elr > 0).then(|| Record::ConfigChanged {
        resource: ConfigResource::ClusterDefault,
        key: MIN_ISR_CONFIG.to_owned(),
        value: Some(min_isr.to_string()),
    });
    set.chain(min_isr_record).collect()
}

impl LevelRange {
    /// Returns true if the level is in this range.
    #[must_use]
    pub fn contains(self, level: i16) -> bool {
        self.min <= level && level <= self.max
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::Image;

    #[test]
    fn bootstrap_uses_the_newest_levels_and_a_cluster_wide_min_isr() {
        let mut image = Image::default();
        image.replay_all(&bootstrap_records(2, &[])).unwrap();

        assert_eq!(image.feature_level(METADATA_VERSION), 33);
        assert_eq!(image.feature_level(ELIGIBLE_LEADER_REPLICAS), 1);
        assert_eq!(image.feature_level(TRANSACTION_VERSION), 2);
        let min_isr_record = image.config(&ConfigResource::ClusterDefault, MIN_ISR_CONFIG);
        assert_eq!(min_isr_record, Some("2"));
    }

    #[test]
    fn group_version_starts_enabled_unless_the_cluster_is_pinned_to_a_release() {
        let level = |requested: &[(&str, i16)]| {
            let requested: Vec<_> = requested
                .iter()
                .map(|(name, level)| ((*name).to_owned(), *level))
                .collect();
            let mut image = Image::default();
            image.replay_all(&bootstrap_records(1, &requested)).unwrap();
            image.feature_level(GROUP_VERSION)
        };
        assert_eq!(level(&[]), 1);
        assert_eq!(level(&[(MILLRACE_VERSION, 4)]), 0);
        assert_eq!(level(&[(MILLRACE_VERSION, 4), (GROUP_VERSION, 1)]), 1);
    }

    #[test]
    fn share_and_streams_versions_follow_the_metadata_version_unless_the_cluster_is_pinned() {
        let level = |name: &str, level| {
            let mut image = Image::default();
            image
                .replay_all(&bootstrap_records(1, &[(name.to_owned(), level)]))
                .unwrap();
            [SHARE_VERSION, STREAMS_VERSION].map(|feature| image.feature_level(feature))
        };
        assert_eq!(
            [27, 28, 30, 31].map(|version| level(METADATA_VERSION, version)),
            [[0, 0], [1, 0], [1, 1], [2, 1]]
        );
        assert_eq!(level(MILLRACE_VERSION, 4), [0, 0]);
    }

    #[test]
    fn levels_parse_as_in_kafka_tools() {
        let named =
            ["4.1", " 4.1.2", "4.1-iv0", "26"].map(|text| parse_level(METADATA_VERSION, text).unwrap());
        assert_eq!(named, [27, 27, 26, 26]);
        for text in ["3.9", "4.5", "4.1-IV7", "24", "", "4"] {
            assert!(
                parse_level(METADATA_VERSION, text)
                    .unwrap_err()
                    .contains("4.0-IV3 to 4.4-IV2"),
                "{text}"
            );
        }
        assert!(parse_level(TRANSACTION_VERSION, "4.1").is_err());
        assert!(
            parse_level("no.such.version", "1")
                .unwrap_err()
                .contains(MILLRACE_VERSION)
        );
    }

    proptest::proptest! {
        #[test]
        fn parsed_level_is_supported_and_round_trips(text in "[0-9.]{0,5}(-IV[0-9])?|.*") {
            for (name, _) in SUPPORTED {
                if let Ok(level) = parse_level(name, &text) {
                    assert!(is_supported(name, level));
                    assert_eq!(parse_level(name, &format_level(name, level)), Ok(level));
                }
            }
        }
    }

    #[test]
    fn levels_outside_the_range_are_unsupported() {
        assert!(is_supported(METADATA_VERSION, 25));
        assert!(!is_supported(METADATA_VERSION, 24));
        assert!(!is_supported(METADATA_VERSION, 34));
        assert!(!is_supported("no.such.version", 1));
        assert!(is_supported("no.such.version", 0));
    }

    #[test]
    fn format_changes_lists_the_levels_that_block_a_downgrade() {
        let changes = |from, to| format_changes(from, to).collect::<Vec<_>>();
        assert_eq!(changes(29, 33), [30, 32, 33]);
        assert_eq!(changes(25, 29), []);
        assert_eq!(changes(33, 33), []);
        assert_eq!(metadata_version_name(33), Some("4.4-IV2"));
    }
}
