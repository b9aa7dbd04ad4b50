//! What a broker says of another.

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId};
use metadata::testimony::{FailureKind, Suspicion, WitnessReport};

use crate::v1;

impl From<WitnessReport> for v1::Testimony {
    fn from(testimony: WitnessReport) -> Self {
        let millis = |doubt: Suspicion| u64::try_from(doubt.duration.as_millis()).unwrap_or(u64::MAX);
        Self {
            broker: testimony.broker.0,
            epoch: testimony.epoch.0,
            unanswered_ms: testimony.suspicion.map(millis),
            is_port_closed: testimony
                .suspicion
                .is_some_and(|it| it.kind == FailureKind::ClosedPort),
        }
    }
}

impl From<v1::Testimony> for WitnessReport {
    fn from(message: v1::Testimony) -> Self {
        let sign = match message.is_port_closed {
            true => FailureKind::ClosedPort,
            false => FailureKind::Unresponsive,
        };
        let lasts = message.unanswered_ms.map(Duration::from_millis);
        Self {
            broker: BrokerId(message.broker),
            epoch: BrokerEpoch(message.epoch),
            suspicion: lasts.map(|lasts| Suspicion {
                kind: sign,
                duration: lasts,
            }),
        }
    }
}
