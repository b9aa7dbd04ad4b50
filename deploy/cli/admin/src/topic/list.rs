//! `millrace topic list`.

use cli_client::client::Client;
use cli_client::describe::{self, TopicView};
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, print, print_json};
use serde::Serialize;

#[derive(Debug, Serialize)]
struct TopicListing<'a> {
    topic: &'a str,
    id: &'a str,
    internal: bool,
    partitions: usize,
    replication_factor: usize,
}

/// Lists all topics.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(client: &mut Client, style: Style) -> Result<(), CliError> {
    let topics = describe::describe_all_topics(client).await?;
    if style == Style::Json {
        print_json(&topics.iter().map(to_listing).collect::<Vec<_>>());
        return Ok(());
    }
    if topics.is_empty() {
        print("no topics");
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
    let rows: Vec<_> = topics.iter().map(to_listing).map(row).collect();
    table(&["topic", "partitions", "replicas", "id"], &rows)
        .iter()
        .for_each(|line| print(line));
    Ok(())
}

fn to_listing(topic: &TopicView) -> TopicListing<'_> {
    TopicListing {
        topic: &topic.name,
        id: &topic.id,
        internal: topic.internal,
        partitions: topic.partitions.len(),
        replication_factor: topic
            .partitions
            .first()
            .map_or(0, |partition| partition.replicas.len()),
    }
}
