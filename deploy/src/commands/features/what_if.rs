//! `millrace features upgrade --what-if`. It reads what every release tells, so it works in the middle of a roll.

use std::collections::BTreeMap;

use metadata::feature::shown;
use metadata::what_if::WhatIf;
use serde_json::{Value, json};

use crate::cluster::past::{Depth, Past};
use crate::cluster::quorum::Quorum;
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json};

/// Tries each level that is higher than the finalised one.
///
/// # Errors
/// [`Failure::No`] while somebody blocks one.
pub async fn run(quorum: &Quorum, levels: &BTreeMap<&str, i16>, style: Style) -> Result<(), Failure> {
    let image = Past::open(quorum, Depth::Present).await?.walk(|_| {}).await?;
    if let Some((name, _)) = levels.iter().find(|(name, to)| **to < image.feature_level(name)) {
        let now = shown(name, image.feature_level(name));
        return Err(Failure::Refused(format!(
            "{name} is at {now}; `millrace features downgrade --dry-run` tries a lower level"
        )));
    }
    let (controllers, raised) = (
        quorum.releases(),
        levels
            .iter()
            .filter(|(name, to)| image.feature_level(name) < **to),
    );
    let tried: Vec<WhatIf> = raised
        .map(|(name, to)| WhatIf::of(&image, &controllers, name, *to))
        .collect();
    let is_blocked = tried.iter().any(|it| !it.blockers.is_empty());
    match style {
        Style::Json => say_json(&tried.iter().map(in_json).collect::<Vec<_>>()),
        Style::Text => {
            tried.iter().flat_map(lines).for_each(|line| say(&line));
            say(match (tried.is_empty(), is_blocked) {
                (true, _) => "Everything is finalised already.",
                (_, true) => "Nothing was changed, and nothing can be while somebody blocks it.",
                (_, false) => "Nothing was changed; the same command without --what-if finalises it.",
            });
        }
    }
    if is_blocked { Err(Failure::No) } else { Ok(()) }
}

fn in_json(it: &WhatIf) -> Value {
    let blockers: Vec<Value> = it
        .blockers
        .iter()
        .map(|it| json!({ "node": it.node, "why": it.why }))
        .collect();
    json!({
        "feature": it.feature, "from": it.from, "to": it.to, "blockers": blockers, "reversible": it.barred_by.is_empty(),
        "barred_by": it.barred_by, "left_changed": it.left_changed, "allows": it.allows,
    })
}

fn lines(it: &WhatIf) -> Vec<String> {
    let name = &it.feature;
    let mut lines = vec![format!(
        "{name}: from {} to {}",
        shown(name, it.from),
        shown(name, it.to)
    )];
    lines.extend(it.blockers.iter().map(|blocker| format!("  blocked: {blocker}")));
    lines.extend(
        it.barred_by
            .iter()
            .map(|why| format!("  cannot be undone: {why}")),
    );
    lines.extend(
        it.left_changed
            .iter()
            .map(|change| format!("  stays after a downgrade: {change}")),
    );
    if it.barred_by.is_empty() {
        let until = match it.allows.is_empty() {
            true => String::new(),
            false => format!(", until there are {}", it.allows.join(", ")),
        };
        lines.push(format!(
            "  undone by `millrace features downgrade --feature {name}={}`{until}",
            shown(name, it.from)
        ));
    }
    lines
}
