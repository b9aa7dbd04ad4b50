//! `ssl.principal.mapping.rules`, which map a certificate subject to a user name. Rules behave exactly as in Kafka and
//! Java, including replacement when a pattern matches twice.

use config::java_regex::{Case, FullMatch, Substitution};

use crate::error::TlsError;

/// A list of mapping rules. The first that matches applies.
#[derive(Debug)]
#[doc(alias = "SslPrincipalMapper")]
pub(crate) struct PrincipalMapper(Vec<MappingRule>);

#[derive(Debug)]
enum MappingRule {
    Default,
    Mapping(Box<Mapping>),
}

#[derive(Debug)]
struct Mapping {
    full_match: FullMatch,
    substitution: Substitution,
    case: Case,
}

impl PrincipalMapper {
    /// Parses comma-separated rules. `key` names them in errors.
    pub fn parse(key: &str, text: &str) -> Result<PrincipalMapper, TlsError> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let (rule, after) = parse_rule(rest).map_err(|error| {
                let rest = rest.escape_debug();
                TlsError(format!("{key}: {error}, at: {rest}"))
            })?;
            rules.extend(rule);
            rest = after;
        }
        Ok(PrincipalMapper(rules))
    }

    /// Returns the user name for a subject, or `None` if no rule matches.
    pub fn map_subject(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| match rule {
            MappingRule::Default => Some(subject.to_owned()),
            MappingRule::Mapping(mapping) => mapping.apply(subject),
        })
    }
}

/// Parses the rule before the next comma, if there is one, and returns the text after that comma.
fn parse_rule(text: &str) -> Result<(Option<MappingRule>, &str), String> {
    const EXPECTED_FORMAT: &str = "a rule is DEFAULT or RULE:pattern/replacement/, optionally followed by L or U for lower or upper case";
    let invalid = || EXPECTED_FORMAT.to_owned();
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Some(MappingRule::Default), after_comma(rest).ok_or_else(invalid)?));
    }
    let Some(rest) = text.strip_prefix("RULE:") else {
        return Ok((None, after_comma(text).ok_or_else(invalid)?));
    };
    let (pattern, rest) = up_to_slash(rest).ok_or_else(invalid)?;
    let (replacement, rest) = up_to_slash(rest).ok_or_else(invalid)?;
    let (case, rest) = Case::split(rest);
    let rest = after_comma(rest).ok_or_else(invalid)?;
    let mapping = Mapping {
        full_match: FullMatch::parse(pattern)?,
        substitution: Substitution::parse(pattern, replacement)?,
        case,
    };
    Ok((Some(MappingRule::Mapping(Box::new(mapping))), rest))
}

/// Splits at the next unescaped slash.
fn up_to_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (at, c) in text.char_indices() {
        match c {
            '/' if !is_escaped => return Some((&text[..at], &text[at + 1..])),
            _ => is_escaped = c == '\\' && !is_escaped,
        }
    }
    None
}

fn after_comma(text: &str) -> Option<&str> {
    let text = text.trim_start();
    if text.is_empty() {
        return Some(text);
    }
    text.strip_prefix(',').map(str::trim_start)
}

impl Mapping {
    fn apply(&self, subject: &str) -> Option<String> {
        if !self.full_match.is_match(subject) {
            return None;
        }
        Some(self.case.apply(self.substitution.replace(subject, usize::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(rules: &str) -> Result<PrincipalMapper, TlsError> {
        PrincipalMapper::parse("ssl.principal.mapping.rules", rules)
    }

    const THREE: &str = "RULE:^CN=(.*?),OU=tills.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L ,DEFAULT";

    /// Rules, a subject, and the name that Apache Kafka 4.4 maps it to.
    const KAFKA_CASES: &[(&str, &str, Option<&str>)] = &[
        ("DEFAULT", "CN=a,O=b", Some("CN=a,O=b")),
        (THREE, "CN=Duke,OU=tills,O=Shop", Some("Duke")),
        (THREE, "CN=Duke,OU=Desk,O=Shop", Some("duke@desk")),
        (THREE, "CN=Duke", Some("CN=Duke")),
        (r"RULE:^CN=(.*?),O=a\/b$/$1\/x/U", "CN=me,O=a/b", Some("ME/X")),
        // After a match of the whole subject, the empty end matches again.
        ("RULE:.*/x/", "CN=me", Some("xx")),
        ("RULE:a|ab/x/", "ab", Some("xb")),
        ("RULE:CN=a/b/,RULE:CN=(b)/$1/", "CN=b", Some("b")),
        ("RULE:CN=(?<who>.*)/${who}!/", "CN=me", Some("me!")),
        ("RULE:CN=(.*)/$12/", "CN=me", Some("me2")),
        ("RULE:CN=a/b/", "CN=ab", None),
        // Word characters and line terminators follow Java's definitions.
        (r"RULE:CN=(\w+)/$1/", "CN=\u{e9}", None),
        ("RULE:^CN=(.*)$/$1/", "CN=a\rb", None),
    ];

    #[test]
    fn mapped_names_match_kafka() {
        for (rules, subject, name) in KAFKA_CASES {
            let made = parse(rules).unwrap().map_subject(subject);
            assert_eq!(made.as_deref(), *name, "{rules} of {subject}");
        }
    }

    #[test]
    fn invalid_or_unsupported_rules_fail_to_parse() {
        for (rules, expected) in [
            ("RULE:a/b", "a rule is DEFAULT or"),
            ("DEFAULT,RULE:a/b/x", "a rule is DEFAULT or"),
            ("default", "a rule is DEFAULT or"),
            ("RULE:(/a/", "invalid or unsupported pattern (unclosed group)"),
            ("RULE:CN=(?=a).*/b/", "look-ahead"),
            ("RULE:CN=.*+/b/", "possessive"),
            (r"RULE:CN=\p{L}+/b/", r"\p, which is not supported"),
            ("RULE:(?U)CN=a/b/", "the flag U"),
            ("RULE:CN=.*/$1/", "no group"),
            ("RULE:CN=(.*)/${who}/", "no group who"),
            ("RULE:CN=(.*)/$/", "$ without a number"),
        ] {
            let line = parse(rules).unwrap_err().to_string();
            assert!(
                line.starts_with("ssl.principal.mapping.rules: ") && !line.contains('\n'),
                "{line}"
            );
            assert!(line.contains(expected), "{line}");
        }
    }

    proptest! {
        #[test]
        fn no_input_makes_the_mapper_panic(rules in r"(RULE:|DEFAULT|[\\/$,.*+(){}\[\]?<>^LUa1é ]){0,24}", subject in any::<String>()) {
            if let Ok(rules) = parse(&rules) {
                let _ = rules.map_subject(&subject);
            }
        }
    }
}
