//! A node's report on its clock, certificates, settings and log directories.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use grpc::v1;
use host::{Clock as _, OsClock};

/// The readings of this machine's clock before a request and after its response, in milliseconds since 1970.
pub type RoundTrip = RangeInclusive<i64>;

/// The report of one broker or controller.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeView {
    /// The least and the most by which its clock can be ahead of this machine's. `None` if the request was not timed.
    pub clock_ahead_ms: Option<RangeInclusive<i64>>,
    pub certificates: Vec<v1::NodeCertificate>,
    /// The values of the keys that should be equal on all nodes of its role.
    pub settings: BTreeMap<String, String>,
    pub log_dirs: Vec<v1::NodeLogDir>,
    /// True for a broker that hosts only diskless partitions.
    pub is_ephemeral: bool,
    /// The time since the last backup that this controller knows of.
    pub backup_age_ms: Option<u64>,
}

impl NodeView {
    /// Converts a report, which the node has written at some moment of the round trip.
    pub fn new(report: v1::NodeReport, round_trip: Option<&RoundTrip>) -> Self {
        let ahead_of = |time: &i64| report.wall_time_ms.saturating_sub(*time);
        let settings = report.settings.into_iter();
        Self {
            clock_ahead_ms: round_trip.map(|trip| ahead_of(trip.end())..=ahead_of(trip.start())),
            certificates: report.certificates,
            settings: settings.map(|setting| (setting.key, setting.value)).collect(),
            log_dirs: report.log_dirs,
            is_ephemeral: report.is_ephemeral,
            backup_age_ms: report.backup_age_ms,
        }
    }

    /// Returns the value of a reported key.
    pub fn setting(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(String::as_str)
    }
}

/// Awaits a request, and returns its result with its round trip.
pub async fn timed<T>(request: impl Future<Output = T>) -> (T, RoundTrip) {
    let sent = OsClock::new().wall().0;
    let result = request.await;
    (result, sent..=OsClock::new().wall().0)
}
