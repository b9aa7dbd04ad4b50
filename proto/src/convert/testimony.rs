//! What a broker says of another.

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId};
use metadata::testimony::{Doubt, Sign, Testimony};

use crate::v1;

impl From<Testimony> for v1::Testimony {
    fn from(testimony: Testimony) -> Self {
        let millis = |doubt: Doubt| u64::try_from(doubt.lasts.as_millis()).unwrap_or(u64::MAX);
        Self {
            broker: testimony.broker.0,
            epoch: testimony.epoch.0,
            unanswered_ms: testimony.doubt.map(millis),
            is_port_closed: testimony.doubt.is_some_and(|it| it.sign == Sign::ClosedPort),
        }
    }
}

impl From<v1::Testimony> for Testimony {
    fn from(message: v1::Testimony) -> Self {
        let sign = match message.is_port_closed {
            true => Sign::ClosedPort,
            false => Sign::Silence,
        };
        let lasts = message.unanswered_ms.map(Duration::from_millis);
        Self {
            broker: BrokerId(message.broker),
            epoch: BrokerEpoch(message.epoch),
            doubt: lasts.map(|lasts| Doubt { sign, lasts }),
        }
    }
}
