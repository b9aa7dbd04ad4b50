//! Shortens the controller's reason for a change, which has a clause for each unclean election of that change.

use cli_client::options::parse_partition;
use metadata_history::explain::{Explanation, Finding};

/// Returns the text of a finding, without the clauses of its reason that `keep` rejects.
pub fn filtered_text(finding: &Finding, keep: impl Fn(&str) -> bool) -> String {
    let reason = finding
        .origin
        .as_ref()
        .map_or("", |origin| &origin.provenance.reason);
    without_clauses(&finding.text, reason, keep)
}

/// Removes the elections of other topics or partitions from an explanation.
pub fn keep_own_elections(explanation: &mut Explanation, topic: &str, partition: Option<i32>) {
    for finding in explanation.causes.iter_mut().chain([&mut explanation.state]) {
        finding.text = filtered_text(finding, |clause| concerns(clause, topic, partition));
    }
}

fn without_clauses(text: &str, reason: &str, keep: impl Fn(&str) -> bool) -> String {
    let mut text = text.to_owned();
    for clause in reason.rsplit("; ").filter(|clause| !keep(clause)) {
        if let Some(start) = text.rfind(clause) {
            let rest = text[start + clause.len()..].trim_start_matches("; ");
            text = format!("{}{rest}", &text[..start])
                .trim_end_matches([':', ';', ' '])
                .to_owned();
        }
    }
    text
}

/// The metadata stores a reason as text, in which an election names its partition after "of".
fn concerns(clause: &str, topic: &str, partition: Option<i32>) -> bool {
    if clause.starts_with("and ") && clause.ends_with(" more") {
        return false;
    }
    let mut words = clause
        .split(" of ")
        .skip(1)
        .filter_map(|rest| rest.split([' ', ',']).next());
    words
        .find_map(|word| parse_partition(word).ok())
        .is_none_or(|(name, index)| name == topic && partition.is_none_or(|partition| partition == index))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_explained_without_the_elections_of_others() {
        let own = "broker 2 becomes leader of orders-1, with log end offset 5";
        let reason = format!(
            "no replica of refunds-1 can become leader; {own}; no replica of orders-10 can become leader"
        );
        let text = format!("an unclean election: {reason}");
        let about = |topic| without_clauses(&text, &reason, |clause| concerns(clause, topic, Some(1)));
        assert_eq!(about("orders"), format!("an unclean election: {own}"));
        assert_eq!(about("other"), "an unclean election");
        assert!(concerns("no heartbeat from host-1", "orders", None));
        assert!(!concerns("and 3 more", "orders", None));
    }
}
