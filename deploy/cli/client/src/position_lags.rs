//! The lags that consumers have measured themselves and pushed as telemetry. Such a lag counts from the consumer's
//! position and not from its committed offset, so the two together tell a slow consumer from a failing commit.

use std::collections::BTreeMap;

use grpc::v1::PositionLag;
use wire::ApiKey;
use wire::messages::DescribeBrokerRequest;

use super::broker_report;
use super::client::Client;
use super::fan_out::BrokerFanOut;

/// The reports of all brokers, by client ID, host, topic and partition.
#[derive(Debug, Default)]
pub struct PositionLags(BTreeMap<(String, String, String, i32), Vec<PositionLag>>);

/// Returns true if the broker has a subscription to client metrics.
pub fn has_telemetry(client: &Client) -> bool {
    client.usable_version(ApiKey::PushTelemetry, 0).is_some()
}

impl PositionLags {
    /// Asks every broker. One that does not respond, or does not report lags to this caller, adds none.
    pub async fn query(brokers: &mut BrokerFanOut) -> Self {
        let request = DescribeBrokerRequest {
            include_position_lags: true,
            ..Default::default()
        };
        let ask = async |_, client: &mut Client| {
            if has_telemetry(client) {
                Ok(broker_report::request(client, &request).await?)
            } else {
                Ok(None)
            }
        };
        let reports = brokers
            .call_each(brokers.broker_ids(), ask)
            .await
            .into_values()
            .flatten()
            .flatten();
        reports.flat_map(|report| report.position_lags).collect()
    }

    /// Returns the latest lag of a group member. Telemetry does not name the group, so the member is found by its client
    /// ID and host. Returns `None` if several client instances match.
    pub fn find(&self, client_id: &str, host: &str, topic: &str, partition: i32) -> Option<i64> {
        let get = |topic: String| {
            self.0
                .get(&(client_id.to_owned(), host.to_owned(), topic, partition))
        };
        let reports = get(topic.to_owned()).or_else(|| get(topic.replace('.', "_")))?;
        let latest = reports.iter().min_by_key(|report| report.age_ms)?;
        reports
            .iter()
            .all(|report| report.client_instance_id == latest.client_instance_id)
            .then_some(latest.lag)
    }
}

impl FromIterator<PositionLag> for PositionLags {
    fn from_iter<T: IntoIterator<Item = PositionLag>>(lags: T) -> Self {
        let mut all = Self::default();
        for lag in lags {
            let key = (
                lag.client_id.clone(),
                lag.host.clone(),
                lag.topic.clone(),
                lag.partition,
            );
            all.0.entry(key).or_default().push(lag);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_report_of_a_single_instance_counts() {
        let find = |reports: &[(&str, i64, u64)]| {
            let lags = reports.iter().map(|(instance, lag, age_ms)| PositionLag {
                client_instance_id: (*instance).to_owned(),
                topic: "shop_orders".to_owned(),
                lag: *lag,
                age_ms: *age_ms,
                ..Default::default()
            });
            lags.collect::<PositionLags>().find("", "", "shop.orders", 0)
        };
        assert_eq!(find(&[("a", 9, 500), ("a", 7, 100)]), Some(7));
        assert_eq!(find(&[("a", 9, 500), ("b", 7, 100)]), None);
    }
}
