//! `kafka-acls` and `kafka-configs` print the same against Millrace as against Apache Kafka.
#![cfg(feature = "nightly")]

use anyhow::Result;
use harness::cluster::Cluster;
use harness::tools::kafka;
use harness::tools::tool_comparison::compare_with;

use crate::report::Report;

/// Order matters, because some commands depend on earlier ones.
const ACLS: &[&str] = &[
    "--add --allow-principal User:alice --operation Read --operation Write --topic orders",
    "--add --deny-principal User:bob --deny-host 10.0.0.1 --operation All --topic ord --resource-pattern-type prefixed",
    "--add --allow-principal User:alice --producer --topic orders --transactional-id t",
    "--add --allow-principal User:carol --consumer --topic orders --group readers",
    "--add --allow-principal User:* --operation Describe --cluster",
    "--add --allow-principal alice --operation Read --topic orders",
    "--add --allow-principal User:alice --operation Create --group readers",
    "--list",
    "--list --topic orders",
    "--list --topic orders --resource-pattern-type match",
    "--list --principal User:alice --principal User:carol",
    "--remove --force --allow-principal User:alice --operation Read --topic orders",
    "--remove --force --topic ord --resource-pattern-type prefixed",
    "--remove --force --topic nothing",
    "--list",
];

const CONFIGS: &[&str] = &[
    "--alter --entity-type users --entity-name alice --add-config producer_byte_rate=1024,consumer_byte_rate=2048",
    "--alter --entity-type users --entity-default --add-config request_percentage=50.5",
    "--alter --entity-type users --entity-name alice --entity-type clients --entity-name app --add-config producer_byte_rate=7",
    "--alter --entity-type clients --entity-default --add-config controller_mutation_rate=3",
    "--alter --entity-type ips --entity-name 127.0.0.9 --add-config connection_creation_rate=10",
    "--alter --entity-type ips --entity-default --add-config connection_creation_rate=20",
    "--alter --entity-type users --entity-name alice --add-config SCRAM-SHA-256=[iterations=8192,password=wonder],SCRAM-SHA-512=[password=wonder]",
    "--alter --entity-type users --entity-name alice --add-config SCRAM-SHA-256=[iterations=8192,password=wonder]",
    "--alter --entity-type users --entity-name alice --add-config SCRAM-SHA-512=[password=wonder]",
    "--alter --entity-type users --entity-name carol --add-config SCRAM-SHA-512=[password=wonder]",
    "--alter --entity-type users --entity-name bob --add-config SCRAM-SHA-256=[iterations=1,password=wonder]",
    "--alter --entity-type users --entity-name alice --add-config producer_byte_rate=-1",
    "--alter --entity-type users --entity-name alice --add-config unknown=1",
    "--alter --entity-type ips --entity-name 127.0.0.9 --add-config producer_byte_rate=1",
    "--describe --entity-type users",
    "--describe --entity-type users --entity-name alice",
    "--describe --entity-type users --entity-name nobody",
    "--describe --entity-type users --entity-type clients",
    "--describe --entity-type clients",
    "--describe --entity-type ips",
    "--alter --entity-type users --entity-name alice --delete-config producer_byte_rate,SCRAM-SHA-256",
    "--alter --entity-type users --entity-name alice --delete-config SCRAM-SHA-256",
    "--alter --entity-type users --entity-name nobody --delete-config SCRAM-SHA-256",
    "--alter --entity-type ips --entity-default --delete-config connection_creation_rate",
    "--describe --entity-type users",
    "--describe --entity-type ips",
];

/// Runs one check per tool.
pub fn checks(report: &mut Report) {
    if !report.selects_any("tool") {
        return;
    }
    let started = builder()
        .start()
        .and_then(|ours| Ok([ours, builder().apache_kafka().start()?]));
    match started {
        Err(error) => report.check("tool", || Err(error)),
        Ok(both) => {
            for (tool, all) in [("kafka-acls", ACLS), ("kafka-configs", CONFIGS)] {
                report.check(&format!("tool {tool}"), || compare(tool, all, &both));
            }
        }
    }
}

fn builder() -> harness::cluster::ClusterBuilder {
    let builder = Cluster::builder().authorizer();
    builder.set("super.users", "User:ANONYMOUS")
}

fn compare(tool: &str, all: &[&str], both: &[Cluster; 2]) -> Result<String> {
    let commands: Vec<_> = all.iter().map(|arguments| (*arguments, ())).collect();
    let output = |cluster: &Cluster, arguments: &str| tool_output(tool, arguments, cluster);
    compare_with(both, &commands, output, |_, ()| true)
}

/// Returns a tool's exit status and then its output, sorted because listings come in hash table order.
fn tool_output(tool: &str, arguments: &str, cluster: &Cluster) -> Result<Vec<String>> {
    let bootstrap = cluster.bootstrap();
    let mut command = kafka::tool(tool)?;
    command
        .args(["--bootstrap-server", &bootstrap])
        .args(arguments.split(' '));
    let output = command.output()?;
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).replace(&bootstrap, "BOOTSTRAP");
    // Ignore stack traces and each broker's own error wording. Only the error type must match.
    let lines = text
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with("\tat "));
    let mut lines: Vec<String> = lines.map(strip_error_message).map(sort_listed_items).collect();
    lines.sort_unstable();
    lines.insert(0, output.status.to_string());
    Ok(lines)
}

/// Removes the broker's error message from a line.
fn strip_error_message(line: &str) -> &str {
    let error = line.find("org.apache.kafka.common.errors.");
    let end = error.and_then(|from| Some(from + line[from..].find(": ")?));
    line[..end.unwrap_or(line.len())].trim_end()
}

/// Sorts a user's SCRAM credentials, or the operations of a resource type. Their order differs between starts of the JVM.
fn sort_listed_items(line: &str) -> String {
    for introduction in ["' are ", " only supports operations "] {
        if let Some((subject, list)) = line.split_once(introduction) {
            let mut items: Vec<&str> = list.trim_matches(['[', ']']).split(", ").collect();
            items.sort_unstable();
            return format!("{subject}{introduction}{}", items.join(", "));
        }
    }
    line.to_owned()
}

#[cfg(test)]
mod tests {
    use super::sort_listed_items;

    #[test]
    fn the_order_of_credentials_and_of_operations_is_not_compared() {
        assert_eq!(
            sort_listed_items(
                "user-principal 'a' are SCRAM-SHA-512=iterations=1, SCRAM-SHA-256=iterations=2"
            ),
            "user-principal 'a' are SCRAM-SHA-256=iterations=2, SCRAM-SHA-512=iterations=1"
        );
        assert_eq!(
            sort_listed_items("GROUP only supports operations [READ, ALL]"),
            "GROUP only supports operations ALL, READ"
        );
        assert_eq!(sort_listed_items("these are b, a"), "these are b, a");
    }

    #[test]
    fn only_the_exception_type_of_an_error_is_compared() {
        let output = "Caused by: org.apache.kafka.common.errors.InvalidRequestException: no: never";
        let kind = "Caused by: org.apache.kafka.common.errors.InvalidRequestException";
        assert_eq!(super::strip_error_message(output), kind);
        assert_eq!(super::strip_error_message("a: b "), "a: b");
    }
}
