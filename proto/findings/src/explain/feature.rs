//! Explains a feature's level, and what blocks an upgrade or a downgrade.

use metadata::feature::{METADATA_VERSION, format_changes, format_level, supported_range};
use metadata::feature_update::{ControllerFeatures, blockers, downgrade_losses};
use metadata_history::events::Event;

use super::explanation::Explanation;
use crate::filter::{Filter, Focus};
use crate::finding::Fact;
use crate::snapshot::{Metadata, Snapshot};

/// Explains a feature. Returns `None` if this release does not support it.
#[must_use]
pub fn feature(
    snapshot: &Snapshot<'_>,
    Metadata { image, events }: Metadata<'_>,
    controllers: &ControllerFeatures,
    name: &str,
) -> Option<Explanation> {
    let levels = supported_range(name)?;
    let level = image.feature_level(name);
    let text = if level < levels.max {
        format!(
            "{name} is at {}, and this release supports up to {}",
            format_level(name, level),
            format_level(name, levels.max)
        )
    } else {
        format!("{name} is at {}, the newest level", format_level(name, level))
    };
    let mut explanation = Explanation::of(snapshot, &Filter::on(Focus::Other));
    explanation.state = Fact::since(text, events.last_origin(&Event::Feature(name.to_owned())));
    let mut add_cause = |text: String| explanation.facts.push(Fact::new(text));
    let blockers = blockers(image, controllers, name, levels.max);
    blockers.iter().for_each(|blocker| add_cause(blocker.to_string()));
    for loss in downgrade_losses(image, name, levels.min) {
        add_cause(format!(
            "a downgrade below {} would delete {loss}",
            format_level(name, loss.requirement.level)
        ));
    }
    if let Some(changed) = format_changes(levels.min, level).last()
        && name == METADATA_VERSION
    {
        add_cause(format!(
            "a downgrade below {} is not possible, because the metadata format changed at that level",
            format_level(name, changed)
        ));
    }
    explanation.hint = (level < levels.max).then(|| match blockers.first() {
        Some(first) => format!("resolve the problem with {} before you upgrade", first.node),
        // Without --feature the command covers all features, and a node may block one of the others.
        None => format!(
            "no node blocks the upgrade; `millrace features upgrade --feature {name}={} --what-if` shows \
             what it would change",
            format_level(name, levels.max)
        ),
    });
    Some(explanation)
}
