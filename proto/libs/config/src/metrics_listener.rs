//! The parser for `metrics.listener`.

use crate::error::ConfigError;
use crate::host_port::split_valid_host_port;
use crate::keys::METRICS_LISTENER;
use crate::node::NodeConfig;

/// The address of the HTTP endpoint for metrics and probes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricsListener {
    /// A name or address of this machine; `0.0.0.0` or `::` for every address.
    pub host: String,
    /// 0 lets the OS choose a port.
    pub port: u16,
}

/// Parses `metrics.listener`. It has no default, because anyone who can reach the endpoint can read the metrics.
pub(crate) fn metrics_listener(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Option<MetricsListener> {
    let provided = config.get(METRICS_LISTENER)?;
    let parsed = parse_listener(&provided);
    if parsed.is_none() {
        let allowed = "must be host:port, such as 127.0.0.1:9404, with a port up to 65535";
        errors.push(METRICS_LISTENER.wrong_type(&provided, allowed));
    }
    parsed
}

fn parse_listener(provided: &str) -> Option<MetricsListener> {
    let (host, port) = split_valid_host_port(provided).filter(|(host, _)| !host.is_empty())?;
    Some(MetricsListener {
        host: host.to_owned(),
        port,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BrokerSettings, ControllerSettings};

    fn config(role: &str, listener: Option<&str>) -> NodeConfig {
        let file = match role {
            "broker" => {
                "process.roles=broker\nnode.id=1\nlog.dirs=/d\nlisteners=PLAINTEXT://127.0.0.1:9092\n\
                 controller.quorum.voters=101@127.0.0.1:9093\n"
            }
            _ => {
                "process.roles=controller\nnode.id=101\nlog.dirs=/d\nlisteners=CONTROLLER://127.0.0.1:9093\n\
                 controller.listener.names=CONTROLLER\ncontroller.quorum.voters=101@127.0.0.1:9093\n"
            }
        };
        let sets: Vec<_> = listener
            .map(|value| (METRICS_LISTENER.to_string(), value.to_owned()))
            .into_iter()
            .collect();
        NodeConfig::resolve(Some(file), &[], &sets).unwrap()
    }

    fn at(host: &str, port: u16) -> Option<MetricsListener> {
        let host = host.to_owned();
        Some(MetricsListener { host, port })
    }

    #[test]
    fn metrics_listener_is_set_only_when_configured() {
        let broker = |provided| {
            BrokerSettings::from_config(&config("broker", provided))
                .unwrap()
                .metrics
        };
        let controller = |provided| {
            let settings = ControllerSettings::from_config(&config("controller", provided));
            settings.unwrap().metrics
        };
        assert_eq!((broker(None), controller(None)), (None, None));
        assert_eq!(broker(Some("127.0.0.1:9404")), at("127.0.0.1", 9404));
        assert_eq!(controller(Some("[::1]:0")), at("::1", 0));
    }

    #[test]
    fn malformed_metrics_listener_is_rejected() {
        for wrong in ["9404", "127.0.0.1", ":9404", "127.0.0.1:70000"] {
            let errors = BrokerSettings::from_config(&config("broker", Some(wrong))).unwrap_err();
            let expected = format!(
                "metrics.listener={wrong}: wrong type; must be host:port, such as 127.0.0.1:9404, with \
                 a port up to 65535"
            );
            assert_eq!(
                errors.iter().map(ToString::to_string).collect::<Vec<_>>(),
                [expected]
            );
        }
    }
}
