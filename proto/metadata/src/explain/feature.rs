//! Why a feature stands at its level.

use super::explanation::{Explanation, Finding, Health};
use super::trail::{Event, Trail};
use crate::feature::{METADATA_VERSION, format_changes, range, shown};
use crate::finalising::{Controllers, blockers, losses};
use crate::image::Image;

/// Explains a feature; `None` where this release has no such one.
#[must_use]
pub fn feature(image: &Image, trail: &Trail, controllers: &Controllers, name: &str) -> Option<Explanation> {
    let (levels, level) = (range(name)?, image.feature_level(name));
    let text = match level < levels.max {
        true => format!(
            "{name} is at {}, and this release runs up to {}",
            shown(name, level),
            shown(name, levels.max)
        ),
        false => format!("{name} is at {}, the newest level", shown(name, level)),
    };
    let state = Finding::of(text, trail.last(&Event::Feature(name.to_owned())));
    let mut told = Explanation::of(Health::Well, state);
    let mut say = |text: String| told.causes.push(Finding::of(text, None));
    let blockers = blockers(image, controllers, name, levels.max);
    blockers.iter().for_each(|blocker| say(blocker.to_string()));
    for loss in losses(image, name, levels.min) {
        say(format!(
            "it cannot go below {} without giving up {loss}",
            shown(name, loss.need.level)
        ));
    }
    if let Some(changed) = format_changes(levels.min, level)
        .last()
        .filter(|_| name == METADATA_VERSION)
    {
        say(format!(
            "it cannot go below {}, with which the format of metadata changed",
            shown(name, changed)
        ));
    }
    told.next = (level < levels.max).then(|| match blockers.first() {
        Some(first) => format!(
            "see to {} first; then `millrace features upgrade --what-if`",
            first.node
        ),
        None => "nobody is against it; `millrace features upgrade --what-if` shows what finalising does"
            .to_owned(),
    });
    Some(told)
}
