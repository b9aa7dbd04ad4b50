//! Unacknowledged losses, and the brokers' reports of new ones.

use ids::PartitionId;
use metadata::image::Image;
use metadata::loss::{LossEvidence, LossReport};

use super::{MalformedField, parse_partition};
use crate::v1;

/// Returns the losses of an image, with their names.
pub fn losses(image: &Image) -> impl Iterator<Item = v1::Loss> + '_ {
    image.losses.iter().map(|(scope, loss)| {
        let offsets = loss.offsets.as_ref().filter(|offsets| !offsets.is_empty());
        v1::Loss {
            name: image.loss_name(*scope),
            wall_time_ms: loss.wall_time_ms,
            cause: loss.cause.clone(),
            events: loss.events,
            records: loss.records,
            start_offset: offsets.map(|offsets| offsets.start),
            end_offset: offsets.map(|offsets| offsets.end),
        }
    })
}

impl From<(PartitionId, LossReport)> for v1::LossReport {
    fn from((id, report): (PartitionId, LossReport)) -> Self {
        Self {
            topic_id: id.topic.to_string(),
            partition: id.index.0,
            start_offset: report.offsets.start,
            end_offset: report.offsets.end,
            is_truncation: report.evidence == LossEvidence::Truncation,
            is_damage: report.evidence == LossEvidence::Damage,
        }
    }
}

impl TryFrom<v1::LossReport> for (PartitionId, LossReport) {
    type Error = MalformedField;

    fn try_from(message: v1::LossReport) -> Result<Self, MalformedField> {
        let offsets = message.start_offset..message.end_offset;
        if offsets.start < 0 || offsets.is_empty() {
            return Err(MalformedField::new(
                "losses",
                format!("{offsets:?} is not a range of offsets"),
            ));
        }
        let evidence = if message.is_truncation {
            LossEvidence::Truncation
        } else if message.is_damage {
            LossEvidence::Damage
        } else {
            LossEvidence::ShortLog
        };
        let id = parse_partition(&message.topic_id, message.partition)?;
        Ok((id, LossReport { evidence, offsets }))
    }
}
