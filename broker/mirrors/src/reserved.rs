//! Finds the topic names that a mirror is about to use, so that they are not created automatically.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_state::Node;
use broker_topics::auto_create::FindReserved;
use metadata::image::Image;
use metadata::mirror::MirrorState;
use wire::ErrorCode;

use super::state::RunningMirrors;

/// Returns the search for reserved names, which uses the image of the time at which it is called.
pub fn find_reserved(node: &Arc<Node>, running: &Arc<RunningMirrors>) -> FindReserved {
    let node = Arc::clone(node);
    // The mirrors own the search, because they create topics too.
    let running = Arc::downgrade(running);
    Box::new(move |names| {
        let image = Arc::clone(&node.published.load().image);
        let running = running.upgrade().unwrap_or_default();
        Box::pin(async move { reserved_names(&image, &running, &names).await })
    })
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
