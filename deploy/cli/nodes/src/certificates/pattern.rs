//! Parses node arguments, each of which can describe several nodes:
//! `broker-{1..3}=broker-{0..2}.brokers.shop.svc,kafka.example`.
//!
//! This module must not know which nodes already exist.

use super::san::SubjectAltName;
use super::subject::Subject;

/// Larger than any cluster, yet quick to generate.
const NODES_MAX: u32 = 1_000;

/// A node and the names under which it is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSpec {
    pub subject: Subject,
    /// Host names and addresses; never empty.
    pub sans: Vec<SubjectAltName>,
}

/// Parses one `NODE=NAME,ADDRESS,…` argument.
///
/// # Errors
/// Returns a message that describes the problem.
pub fn parse_nodes(word: &str) -> Result<Vec<NodeSpec>, String> {
    let (node_pattern, sans) = word.split_once('=').ok_or_else(|| {
        format!(
            "{word:?}: host names or addresses must follow the node name, as in \
         broker-1=broker-1.example,10.0.0.5"
        )
    })?;
    let subjects = expand_braces(node_pattern)?;
    let mut nodes = Vec::new();
    for name in &subjects {
        let subject: Subject = name.parse()?;
        if subject.role().is_none() {
            return Err(format!(
                "{name:?} is not a node name: expected broker-ID or controller-ID; for a client use --client {name}"
            ));
        }
        let sans = Vec::new();
        nodes.push(NodeSpec { subject, sans });
    }
    for san in sans.split(',') {
        let each = expand_braces(san.trim())?;
        if each.len() != 1 && each.len() != nodes.len() {
            return Err(format!(
                "{san:?} expands to {} names, but {node_pattern} expands to {}",
                each.len(),
                nodes.len()
            ));
        }
        for (node, text) in nodes.iter_mut().zip(each.iter().cycle()) {
            for san in SubjectAltName::expand(text)? {
                if !node.sans.contains(&san) {
                    node.sans.push(san);
                }
            }
        }
    }
    Ok(nodes)
}

/// Expands `a{1..3}b`. Text without braces is returned unchanged.
fn expand_braces(text: &str) -> Result<Vec<String>, String> {
    let Some((before, rest)) = text.split_once('{') else {
        return Ok(vec![text.to_owned()]);
    };
    let invalid = || format!("{text:?}: expected a single numeric range in braces, as in broker-{{1..3}}");
    let (range, after) = rest.split_once('}').ok_or_else(invalid)?;
    let (first, last) = range.split_once("..").ok_or_else(invalid)?;
    let number = |digits: &str| digits.parse::<u32>().map_err(|_| invalid());
    let low = number(first)?;
    let high = number(last)?;
    if high < low || after.contains(['{', '}']) {
        return Err(invalid());
    }
    if high - low >= NODES_MAX {
        return Err(format!(
            "{text:?}: a range can contain at most {NODES_MAX} numbers"
        ));
    }
    // `{01..10}` keeps its zeros, as in a shell.
    let width = if first.starts_with('0') { first.len() } else { 1 };
    let words = (low..=high).map(|number| format!("{before}{number:0width$}{after}"));
    Ok(words.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(word: &str) -> Vec<String> {
        let line = |node: &NodeSpec| {
            let sans: Vec<_> = node.sans.iter().map(ToString::to_string).collect();
            format!("{} {}", node.subject, sans.join(" "))
        };
        parse_nodes(word).unwrap().iter().map(line).collect()
    }

    #[test]
    fn single_node_gets_the_given_names_deduplicated() {
        assert_eq!(
            read("broker-1=broker-1.example,10.0.0.5,broker-1.example"),
            ["broker-1 broker-1.example 10.0.0.5"]
        );
    }

    #[test]
    fn ranges_expand_in_step_and_plain_names_are_shared() {
        assert_eq!(
            read("controller-{101..103}=c-{0..2}.ns.svc,10.0.0.{9..11},all.example"),
            [
                "controller-101 c-0.ns.svc 10.0.0.9 all.example",
                "controller-102 c-1.ns.svc 10.0.0.10 all.example",
                "controller-103 c-2.ns.svc 10.0.0.11 all.example",
            ]
        );
    }

    #[test]
    fn invalid_node_specs_are_rejected_with_an_example() {
        for (word, text) in [
            ("broker-1", "must follow the node name, as in"),
            ("broker-1=", "is not a valid host name"),
            ("orders=a", "use --client orders"),
            ("broker-x=a", "expected a node.id after broker-"),
            (
                "broker-{1..3}=a{1..2}",
                "expands to 2 names, but broker-{1..3} expands to 3",
            ),
            ("broker-{3..1}=a", "as in broker-{1..3}"),
            ("broker-{1,2}=a", "as in broker-{1..3}"),
            ("broker-{1..2=a", "as in broker-{1..3}"),
            ("broker-{1..4000000000}=a", "at most 1000"),
        ] {
            let error = parse_nodes(word).unwrap_err();
            assert!(error.contains(text), "{word}: {error}");
        }
    }
}
