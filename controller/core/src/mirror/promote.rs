//! Promotes a mirror. Each leader then aborts the mirrored transactions that are open in its log.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::PartitionId;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::mirror::{Mirror, MirrorChange, MirrorState, Promotion, RecordedPromotion};
use metadata::record::Record;

use crate::brokers::producer_ids::skip_to_unique_ids;
use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;

/// A repeated promotion changes nothing, so the offsets are always those of the first.
pub(super) fn promote(
    context: &DecisionContext<'_>,
    name: &str,
    mirror: &Mirror,
    promotion: &Promotion,
) -> Result<Decision, Refusal> {
    let image = context.image;
    if mirror.state == MirrorState::Promoted {
        return Ok(Decision::new(Reply::Done));
    }
    if !promotion.is_forced {
        check_partitions(image, name)?;
    }
    let promoted = Mirror {
        settings: Arc::new(mirror.settings.without_secrets()),
        state: MirrorState::Promoted,
        ..mirror.clone()
    };
    // An older release may have created the mirror.
    let mut records = Vec::from_iter(skip_to_unique_ids(context));
    records.push(Record::MirrorChanged(
        name.to_owned(),
        MirrorChange::Set(promoted),
    ));
    if RequiredLevel::FOR_MIRROR_HISTORY.is_met(image) {
        let recorded = Arc::new(with_topic_ids(image, name, promotion));
        records.push(Record::MirrorChanged(
            name.to_owned(),
            MirrorChange::PromotionRecorded(recorded),
        ));
    }
    Ok(Decision::with_records(records, Reply::Done))
}

fn check_partitions(image: &Image, name: &str) -> Result<(), Refusal> {
    let mirrors = &image.mirrors;
    let is_own = |id: &&PartitionId| mirrors.topics[&id.topic].mirror == name;
    match mirrors.stopped.keys().chain(mirrors.stale.keys()).find(is_own) {
        None => Ok(()),
        Some(id) => Err(Refusal::InvalidRequest(format!(
            "{}-{} may differ from the source; `millrace mirror status {name}` shows the next step",
            image.topics[&id.topic].name, id.index
        ))),
    }
}

fn with_topic_ids(image: &Image, name: &str, promotion: &Promotion) -> RecordedPromotion {
    let mut by_id = BTreeMap::new();
    for id in image.mirrors.topics_of(name) {
        let topic = &image.topics[&id];
        if let Some(offsets) = promotion.offsets.get(&topic.name) {
            by_id.insert(id, offsets.iter().copied().take(topic.partitions.len()).collect());
        }
    }
    RecordedPromotion {
        is_forced: promotion.is_forced,
        offsets: by_id,
    }
}
