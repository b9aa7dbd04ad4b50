//! Finds the topic names that a mirror is about to use, so that they are not created automatically.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::image::Image;
use metadata::mirror::MirrorState;
use wire::ErrorCode;

use super::state::RunningMirrors;
use crate::auto_create::FindReserved;

/// Returns the search for reserved names in this image.
pub fn find_reserved(image: &Arc<Image>, running: &Arc<RunningMirrors>) -> FindReserved {
    let image = Arc::clone(image);
    let running = Arc::clone(running);
    Box::new(move |names| Box::pin(async move { reserved_names(&image, &running, &names).await }))
}

/// Returns the names that a mirror selects, except those that its source is known to lack.
async fn reserved_names(image: &Image, running: &RunningMirrors, names: &[String]) -> BTreeSet<String> {
    let mut reserved = BTreeSet::new();
    for (name, mirror) in &image.mirrors.by_name {
        if mirror.state == MirrorState::Promoted {
            continue;
        }
        let Ok(selection) = mirror.settings.selection() else {
            continue;
        };
        let mut selected = names.to_vec();
        selected.retain(|topic| selection.has_topic(topic));
        let running = running.lock().get(name).cloned();
        if !selected.is_empty()
            && let Some(running) = running
            && let Ok(metadata) = running.source.metadata(Some(selected.clone())).await
        {
            selected.retain(|topic| {
                let found = metadata.topics.get(topic);
                found.is_some_and(|found| found.error_code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
            });
        }
        reserved.extend(selected);
    }
    reserved
}
