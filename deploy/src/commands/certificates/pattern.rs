//! Nodes as they are written on a command line, one or several in one word:
//! `broker-{1..3}=broker-{0..2}.brokers.shop.svc,kafka.example`.
//!
//! Must not: know which nodes there are already.

use super::holder::Holder;
use super::machine::Machine;

/// More than any cluster has, and soon written.
const NODES_MAX: u32 = 1_000;

/// A node and how it is dialled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// Which.
    pub holder: Holder,
    /// Its names and addresses; never empty.
    pub machines: Vec<Machine>,
}

/// The nodes of one word, `NODE=NAME,ADDRESS,…`.
///
/// # Errors
/// A sentence that says what is wrong with it.
pub fn nodes(word: &str) -> Result<Vec<Node>, String> {
    let (who, machines) = word.split_once('=').ok_or_else(|| {
        format!("{word:?}: names and addresses must follow, as in broker-1=broker-1.example,10.0.0.5")
    })?;
    let holders = spread(who)?;
    let mut nodes = Vec::new();
    for name in &holders {
        let holder: Holder = name.parse()?;
        if holder.role().is_none() {
            return Err(format!(
                "{name:?} is no node: nodes are called broker-ID and controller-ID; for a client use --client {name}"
            ));
        }
        let machines = Vec::new();
        nodes.push(Node { holder, machines });
    }
    for machine in machines.split(',') {
        let each = spread(machine.trim())?;
        if each.len() != 1 && each.len() != nodes.len() {
            return Err(format!(
                "{machine:?} stands for {} names, and {who} for {}",
                each.len(),
                nodes.len()
            ));
        }
        for (node, text) in nodes.iter_mut().zip(each.iter().cycle()) {
            for machine in Machine::read(text)? {
                if !node.machines.contains(&machine) {
                    node.machines.push(machine);
                }
            }
        }
    }
    Ok(nodes)
}

/// The words that `a{1..3}b` stands for; a word without braces stands for itself.
fn spread(text: &str) -> Result<Vec<String>, String> {
    let Some((before, rest)) = text.split_once('{') else {
        return Ok(vec![text.to_owned()]);
    };
    let wrong = || format!("{text:?}: one pair of braces may hold numbers, as in broker-{{1..3}}");
    let (range, after) = rest.split_once('}').ok_or_else(wrong)?;
    let (first, last) = range.split_once("..").ok_or_else(wrong)?;
    let number = |digits: &str| digits.parse::<u32>().map_err(|_| wrong());
    let (low, high) = (number(first)?, number(last)?);
    if high < low || after.contains(['{', '}']) {
        return Err(wrong());
    }
    if NODES_MAX <= high - low {
        return Err(format!("{text:?}: at most {NODES_MAX} at a time"));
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
        let line = |node: &Node| {
            let machines: Vec<_> = node.machines.iter().map(ToString::to_string).collect();
            format!("{} {}", node.holder, machines.join(" "))
        };
        nodes(word).unwrap().iter().map(line).collect()
    }

    #[test]
    fn one_node_has_the_names_that_are_given() {
        assert_eq!(
            read("broker-1=broker-1.example,10.0.0.5,broker-1.example"),
            ["broker-1 broker-1.example 10.0.0.5"]
        );
    }

    #[test]
    fn a_pattern_counts_names_and_nodes_in_step_and_shares_the_rest() {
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
    fn what_is_wrong_is_said_with_an_example() {
        for (word, said) in [
            ("broker-1", "must follow, as in"),
            ("broker-1=", "is no host name"),
            ("orders=a", "use --client orders"),
            ("broker-x=a", "the node.id must stand behind broker-"),
            (
                "broker-{1..3}=a{1..2}",
                "stands for 2 names, and broker-{1..3} for 3",
            ),
            ("broker-{3..1}=a", "as in broker-{1..3}"),
            ("broker-{1,2}=a", "as in broker-{1..3}"),
            ("broker-{1..2=a", "as in broker-{1..3}"),
            ("broker-{1..4000000000}=a", "at most 1000"),
        ] {
            let error = nodes(word).unwrap_err();
            assert!(error.contains(said), "{word}: {error}");
        }
    }
}
