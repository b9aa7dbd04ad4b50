//! `millrace topic list`.

use cli_client::client::Client;
use cli_client::describe::TopicView;
use cli_client::reassignments::{self, Reassignments};
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, print, print_json, print_lines};
use serde::Serialize;

#[derive(Debug, Serialize)]
struct TopicListing<'a> {
    topic: &'a str,
    id: &'a str,
    internal: bool,
    partitions: usize,
    replication_factor: usize,
}

/// Lists the topics that match any filter, or all.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(client: &mut Client, filters: &[String], style: Style) -> Result<(), CliError> {
    let (mut topics, moving) = reassignments::describe_all_topics(client).await?;
    topics.retain(|topic| filters.is_empty() || filters.iter().any(|filter| matches(filter, &topic.name)));
    let listings = topics.iter().map(|topic| to_listing(topic, &moving));
    if style == Style::Json {
        print_json(&listings.collect::<Vec<_>>());
        return Ok(());
    }
    if topics.is_empty() {
        print(if filters.is_empty() {
            "no topics"
        } else {
            "no topic matches"
        });
        return Ok(());
    }
    let row = |item: TopicListing<'_>| {
        vec![
            item.topic.to_owned(),
            item.partitions.to_string(),
            item.replication_factor.to_string(),
            item.id.to_owned(),
        ]
    };
    let rows: Vec<_> = listings.map(row).collect();
    print_lines(table(&["topic", "partitions", "replicas", "id"], &rows));
    Ok(())
}

fn to_listing<'a>(topic: &'a TopicView, moving: &Reassignments) -> TopicListing<'a> {
    TopicListing {
        topic: &topic.name,
        id: &topic.id,
        internal: topic.internal,
        partitions: topic.partitions.len(),
        replication_factor: moving.replication_factor(topic).unwrap_or(0),
    }
}

/// Rejects a filter that no topic name can match, such as a regular expression.
pub(super) fn parse_filter(text: &str) -> Result<String, &'static str> {
    let filter = text.trim().to_ascii_lowercase();
    if filter
        .chars()
        .all(|ch| ch.is_ascii_alphanumeric() || "._-*".contains(ch))
    {
        return Ok(filter);
    }
    Err("expected a part of a name, or a pattern such as 'orders-*'; regular expressions are not supported")
}

fn matches(filter: &str, name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let Some((prefix, rest)) = filter.split_once('*') else {
        return name.contains(filter);
    };
    let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(inner) = name
        .strip_prefix(prefix)
        .and_then(|rest| rest.strip_suffix(suffix))
    else {
        return false;
    };
    middle
        .split('*')
        .try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))
        .is_some()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matches_by_definition(filter: &[u8], name: &[u8]) -> bool {
        match filter {
            [] => name.is_empty(),
            [b'*', rest @ ..] => {
                (0..=name.len()).any(|skipped| matches_by_definition(rest, &name[skipped..]))
            }
            [first, rest @ ..] => name.first() == Some(first) && matches_by_definition(rest, &name[1..]),
        }
    }

    proptest! {
        #[test]
        fn a_star_matches_any_text(filter in "[ab*]{0,3}[*][ab*]{0,3}", name in "[ab]{0,6}") {
            prop_assert_eq!(matches(&filter, &name), matches_by_definition(filter.as_bytes(), name.as_bytes()));
        }
    }
}
