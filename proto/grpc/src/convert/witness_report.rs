//! Conversions for witness reports.

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId};
use metadata::witness_report::{FailureKind, Suspicion, WitnessReport};

use crate::v1;

impl From<WitnessReport> for v1::Testimony {
    fn from(report: WitnessReport) -> Self {
        let millis = |suspicion: Suspicion| u64::try_from(suspicion.duration.as_millis()).unwrap_or(u64::MAX);
        Self {
            broker: report.broker.0,
            epoch: report.epoch.0,
            unanswered_ms: report.suspicion.map(millis),
            is_port_closed: report
                .suspicion
                .is_some_and(|suspicion| suspicion.kind == FailureKind::ClosedPort),
        }
    }
}

impl From<v1::Testimony> for WitnessReport {
    fn from(message: v1::Testimony) -> Self {
        let kind = if message.is_port_closed {
            FailureKind::ClosedPort
        } else {
            FailureKind::Unresponsive
        };
        let duration = message.unanswered_ms.map(Duration::from_millis);
        Self {
            broker: BrokerId(message.broker),
            epoch: BrokerEpoch(message.epoch),
            suspicion: duration.map(|duration| Suspicion { kind, duration }),
        }
    }
}
