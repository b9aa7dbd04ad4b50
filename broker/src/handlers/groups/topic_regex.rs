//! Subscriptions by regular expression (G-38), in RE2 syntax.
//!
//! This module must not decide when a regular expression is resolved.

use std::collections::BTreeSet;

use broker_core::group::{RegexMatches, Request, TopicName};
use metadata::security::{Operation, ResourceType};
use regex::bytes::{Regex, RegexBuilder};
use server::Authorize as _;

use super::group;
use crate::handlers::context::RequestContext;

/// Bounds the time and memory of compiling. It is enough for an alternation of about a thousand topic names.
const COMPILED_BYTES_MAX: usize = 4 << 20;
/// The longest string that a record can store.
const PATTERN_BYTES_MAX: usize = i16::MAX as usize;

/// Compiles a regular expression that must match a whole topic name. Returns `None` if it is invalid or too large.
pub fn compile(pattern: &str) -> Option<Regex> {
    if PATTERN_BYTES_MAX < pattern.len() {
        return None;
    }
    // Classes such as `\w` are ASCII in RE2.
    let build = |pattern: &str| {
        RegexBuilder::new(pattern)
            .unicode(false)
            .size_limit(COMPILED_BYTES_MAX)
            .build()
            .ok()
    };
    let pattern = escape_quoted_text(pattern);
    // The anchors alone would make `a)(b` valid.
    build(&pattern).and_then(|_| build(&format!("^(?:{pattern})$")))
}

/// Rewrites the `\Q…\E` of RE2 and of Java's `Pattern.quote`, which the `regex` crate lacks.
fn escape_quoted_text(mut pattern: &str) -> String {
    let mut escaped = String::new();
    while let Some((before, after)) = pattern.split_once('\\') {
        escaped.push_str(before);
        if let Some(quoted) = after.strip_prefix('Q') {
            let (text, rest) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            escaped.push_str(&regex::escape(text));
            pattern = rest;
        } else {
            let mut chars = after.chars();
            escaped.push('\\');
            escaped.extend(chars.next());
            pattern = chars.as_str();
        }
    }
    escaped + pattern
}

/// Finds the matching topics that the client may describe, and reports them to the group's coordinator.
pub async fn resolve(ctx: RequestContext, group: String, patterns: Vec<String>) {
    let ctx = ctx.with_latest_image();
    let lookup = {
        let ctx = ctx.clone();
        move || {
            patterns
                .iter()
                .map(|pattern| (pattern.clone(), matching_topics(&ctx, pattern)))
                .collect()
        }
    };
    // The coordinator asks again if it gets no result.
    if let Ok(matches) = tokio::task::spawn_blocking(lookup).await {
        let result = RegexMatches {
            group: group.as_str().into(),
            version: ctx.image.next_offset.0,
            matches,
        };
        let _ = group::call_coordinator(&ctx, &group, Request::RegexesResolved(result)).await;
    }
}

fn matching_topics(ctx: &RequestContext, pattern: &str) -> BTreeSet<TopicName> {
    let Some(regex) = compile(pattern) else {
        return BTreeSet::new();
    };
    (ctx.image.topic_names.keys())
        .filter(|name| regex.is_match(name.as_bytes()))
        .filter(|name| ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, name))
        .map(|name| name.as_str().into())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, name: &str) -> bool {
        compile(pattern).unwrap().is_match(name.as_bytes())
    }

    #[test]
    fn a_pattern_must_match_the_whole_name() {
        assert!(matches("a|orders", "orders"));
        assert!(!matches("a|order", "orders"));
        assert!(!matches("rders", "orders"));
        assert!(matches(r"(?i)\w{1,249}-[[:digit:]]", "Orders-1"));
    }

    #[test]
    fn quoted_text_is_literal() {
        assert!(matches(r"\Qshop.\E.*", "shop.orders"));
        assert!(!matches(r"\Qshop.\E.*", "shop-orders"));
        assert!(matches(r"\\Q|a\Q.b", "a.b"));
    }

    #[test]
    fn invalid_and_huge_patterns_are_rejected() {
        for pattern in [
            "(",
            "a)(b",
            "a(?=b)",
            r"(a)\1",
            "\\",
            "((a{1000}){1000}){1000}",
            &"a".repeat(40_000),
        ] {
            assert!(compile(pattern).is_none(), "{pattern:.30}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_quoted_text_matches_itself(text in "[ -DF-~]{0,20}") {
            assert!(matches(&format!(r"\Q{text}\E"), &text));
        }
    }
}
