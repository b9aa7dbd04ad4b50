//! `sasl.kerberos.principal.to.local.rules`, which map a Kerberos principal to a user name as in Kafka.

use crate::java_regex::{Case, FullMatch, Substitution};

const EXPECTED_FORMAT: &str = "a rule is DEFAULT or RULE:[COMPONENTS:FORMAT](PATTERN)s/FROM/TO/, such as RULE:[1:$1@$0](.*@EXAMPLE.COM)s/@.*//";

/// A list of rules. The first that matches applies.
#[derive(Debug)]
#[doc(alias = "KerberosShortNamer")]
pub struct KerberosRules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Mapping(Box<Mapping>),
}

#[derive(Debug)]
struct Mapping {
    components: usize,
    format: String,
    filter: Option<FullMatch>,
    /// With the number of matches to replace.
    substitution: Option<(Substitution, usize)>,
    case: Case,
}

impl KerberosRules {
    /// Parses the rules.
    ///
    /// # Errors
    /// The first invalid rule, with the reason.
    pub fn parse(rules: &[String]) -> Result<Self, String> {
        let parse = |rule: &String| parse_rule(rule).map_err(|reason| format!("{rule:?}: {reason}"));
        rules.iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the user name for `PRIMARY[/INSTANCE]@REALM`, or `None` if the rules give no valid name.
    pub fn short_name(&self, principal: &str, default_realm: &str) -> Option<String> {
        let (name, realm) = principal.split_once('@')?;
        let parts: Vec<&str> = std::iter::once(realm).chain(name.split('/')).collect();
        // An escaped separator could make one principal look like another.
        if parts.len() > 3 || realm.contains(['@', '/']) || principal.contains('\\') {
            return None;
        }
        let mapped = self.0.iter().find_map(|rule| match rule {
            Rule::Default => (realm == default_realm).then(|| parts[1].to_owned()),
            Rule::Mapping(mapping) => mapping.apply(&parts),
        });
        mapped.filter(|user| !user.is_empty() && !user.contains(['/', '@']))
    }
}

fn parse_rule(text: &str) -> Result<Rule, String> {
    if text == "DEFAULT" {
        return Ok(Rule::Default);
    }
    let rest = text.strip_prefix("RULE:[").ok_or(EXPECTED_FORMAT)?;
    let (components, rest) = rest.split_once(':').ok_or(EXPECTED_FORMAT)?;
    let components = usize::from(components.parse::<u8>().map_err(|_| EXPECTED_FORMAT)?);
    let (format, mut rest) = rest.split_once(']').ok_or(EXPECTED_FORMAT)?;
    if expand(format, &vec![""; components + 1]).is_none() {
        return Err(format!("the format may use only $0 to ${components}"));
    }
    let mut filter = None;
    if let Some(inner) = rest.strip_prefix('(') {
        let (pattern, after) = inner.split_once(')').ok_or(EXPECTED_FORMAT)?;
        filter = Some(FullMatch::parse(pattern)?);
        rest = after;
    }
    let mut substitution = None;
    if let Some(inner) = rest.strip_prefix("s/") {
        let (from, after) = inner.split_once('/').ok_or(EXPECTED_FORMAT)?;
        let (to, after) = after.split_once('/').ok_or(EXPECTED_FORMAT)?;
        let limit = if after.starts_with('g') { usize::MAX } else { 1 };
        substitution = Some((Substitution::parse(from, to)?, limit));
        rest = after.strip_prefix('g').unwrap_or(after);
    }
    let (case, rest) = Case::split(rest.strip_prefix('/').unwrap_or(rest));
    if !rest.is_empty() {
        return Err(EXPECTED_FORMAT.to_owned());
    }
    Ok(Rule::Mapping(Box::new(Mapping {
        components,
        format: format.to_owned(),
        filter,
        substitution,
        case,
    })))
}

/// Replaces each `$N` with a part. Returns `None` if there is no such part.
fn expand(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let literal = piece.trim_start_matches(|ch: char| ch.is_ascii_digit());
        let index: usize = piece[..piece.len() - literal.len()].parse().ok()?;
        text.push_str(parts.get(index)?);
        text.push_str(literal);
    }
    Some(text)
}

impl Mapping {
    /// `parts` are the realm and then the components.
    fn apply(&self, parts: &[&str]) -> Option<String> {
        if parts.len() != self.components + 1 {
            return None;
        }
        let mut name = expand(&self.format, parts)?;
        if self.filter.as_ref().is_some_and(|filter| !filter.is_match(&name)) {
            return None;
        }
        if let Some((substitution, limit)) = &self.substitution {
            name = substitution.replace(&name, *limit);
        }
        Some(self.case.apply(name))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(rules: &str) -> Result<KerberosRules, String> {
        KerberosRules::parse(&Vec::from_iter(rules.split(',').map(str::to_owned)))
    }

    #[test]
    fn first_matching_rule_gives_the_name() {
        for (rules, principal, expected) in [
            ("DEFAULT", "ann@SHOP", Some("ann")),
            ("DEFAULT", "kafka/one.example@SHOP", Some("kafka")),
            ("DEFAULT", "ann@OTHER", None),
            ("DEFAULT", "a/b/c@SHOP", None),
            ("DEFAULT", r"admin\/x@SHOP", None),
            (
                "RULE:[1:$1@$0](.*@OTHER)s/@.*//,DEFAULT",
                "ann@OTHER",
                Some("ann"),
            ),
            ("RULE:[1:$1@$0](.*@OTHER)s/@.*//", "ann@OTHERS", None),
            ("RULE:[1:$1]/L", "Ann@OTHER", Some("ann")),
            ("RULE:[1:$1]/U,DEFAULT", "till/7@SHOP", Some("till")),
            ("RULE:[2:$2-$1]s/l/x/", "till/7@SHOP", Some("7-tixl")),
            ("RULE:[2:$1]s/(l)/$1-/g/U", "till/7@SHOP", Some("TIL-L-")),
            ("RULE:[1:$1@$0],DEFAULT", "ann@SHOP", None),
        ] {
            let name = parse(rules).unwrap().short_name(principal, "SHOP");
            assert_eq!(name.as_deref(), expected, "{rules} of {principal}");
        }
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rule in [
            "default",
            "DEFAULT/L",
            "RULE:[1:$2]",
            "RULE:[:$1]",
            "RULE:[1:$1](",
            "RULE:[1:$1]s/a/b",
            "RULE:[1:$1]/X",
        ] {
            assert!(parse(rule).is_err(), "{rule}");
        }
    }

    proptest! {
        #[test]
        fn no_name_has_a_separator(rule in r"RULE:\[[12]:(\$[0-3]|[@/é]){0,4}\](s/|[/$.*()@gLé1]){0,9}", principal in r"[aé/@\\]{0,6}@R") {
            if let Some(name) = parse(&rule).ok().and_then(|rules| rules.short_name(&principal, "R")) {
                prop_assert!(!name.is_empty() && !name.contains(['/', '@']));
            }
        }
    }
}
