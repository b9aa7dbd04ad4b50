//! `millrace topic list`.

use std::cmp::Reverse;
use std::time::Duration;

use clap::ValueEnum;
use cli_client::Cluster;
use cli_client::describe::TopicView;
use cli_client::reassignments::{self, Reassignments};
use cli_client::sizes::{self, TopicSizes};
use cli_client::timeout::timeout;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, or_dash, table};
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use serde::Serialize;

#[derive(Debug, Serialize)]
struct TopicListing<'a> {
    topic: &'a str,
    id: &'a str,
    internal: bool,
    partitions: usize,
    replication_factor: usize,
    /// The bytes on the disks of the replicas that respond.
    size_bytes: Option<u64>,
    /// The bytes in the object store.
    remote_bytes: u64,
}

/// The order of the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SortBy {
    Name,
    /// The largest first.
    Size,
}

/// The list does without sizes that take longer.
const SIZES_TIMEOUT: Duration = Duration::from_secs(3);

/// Lists the topics that match any filter, or all.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(
    cluster: &mut Cluster,
    filters: &[String],
    sort_by: SortBy,
    style: Style,
) -> Result<(), CliError> {
    let (mut topics, moving) = reassignments::describe_all_topics(cluster.any()).await?;
    topics.retain(|topic| filters.is_empty() || filters.iter().any(|filter| matches(filter, &topic.name)));
    let all = Vec::from_iter(&topics);
    cluster.metadata(&[]).await?;
    let sizes = timeout(SIZES_TIMEOUT, sizes::query(cluster, &all, None, None))
        .await
        .ok();
    if sort_by == SortBy::Size
        && sizes
            .as_ref()
            .is_none_or(|sizes| !sizes.unreported_brokers.is_empty())
    {
        eprint(
            "warning: the sizes are incomplete: they need Describe on the cluster, and an answer from every broker",
        );
    }
    let mut listings = Vec::from_iter(
        topics
            .iter()
            .map(|topic| to_listing(topic, &moving, sizes.as_ref())),
    );
    if sort_by == SortBy::Size {
        listings.sort_by_key(|listing| Reverse(listing.size_bytes));
    }
    if style == Style::Json {
        print_json(&listings);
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
            size(&item),
        ]
    };
    let rows: Vec<_> = listings.into_iter().map(row).collect();
    print_lines(table(&["topic", "partitions", "replicas", "id", "size"], &rows));
    Ok(())
}

fn size(listing: &TopicListing<'_>) -> String {
    let local = or_dash(listing.size_bytes.map(format_bytes));
    match listing.remote_bytes {
        0 => local,
        bytes => format!("{local}, and {} in the object store", format_bytes(bytes)),
    }
}

fn to_listing<'a>(
    topic: &'a TopicView,
    moving: &Reassignments,
    sizes: Option<&TopicSizes>,
) -> TopicListing<'a> {
    TopicListing {
        size_bytes: sizes.and_then(|sizes| sizes.by_topic.get(&topic.name).copied()),
        remote_bytes: sizes.map_or(0, |sizes| sizes.remote_bytes(&topic.name)),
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
