//! `kafka-consumer-groups --delete` and `--delete-offsets`.

use cli_admin::group::delete::{request_deletion, request_offset_deletion};
use cli_client::Cluster;
use cli_client::errors::{check_write_error, collect_errors};
use cli_io::error::CliError;
use cli_io::terminal::print;
use wire::ErrorCode;

use super::args::GroupsArgs;
use crate::tools::columns::print_table;

/// Deletes the groups that have no members.
pub async fn delete_groups(cluster: &mut Cluster, groups: &[String]) -> Result<(), CliError> {
    let mut deleted = Vec::new();
    let mut failures = Vec::new();
    let mut results = Vec::new();
    for group in groups {
        match request_deletion(cluster, group).await? {
            ErrorCode::NONE => deleted.push(format!("'{group}'")),
            code => {
                failures.push(format!(
                    "* Group '{group}' could not be deleted due to: {}",
                    exception(code)
                ));
                results.push(check_write_error(code, None, group));
            }
        }
    }
    let names = deleted.join(", ");
    if failures.is_empty() {
        print(&format!(
            "Deletion of requested consumer groups ({names}) was successful."
        ));
        return Ok(());
    }
    print("");
    print("Error: Deletion of some consumer groups failed:");
    failures.iter().for_each(|line| print(line));
    if !deleted.is_empty() {
        print("");
        print(&format!(
            "These consumer groups were deleted successfully: {names}"
        ));
    }
    collect_errors(results)
}

/// Deletes a group's offsets in the selected partitions.
pub async fn delete_offsets(cluster: &mut Cluster, group: &str, args: &GroupsArgs) -> Result<(), CliError> {
    let mut rows = Vec::new();
    let mut results = Vec::new();
    for (name, code) in request_offset_deletion(cluster, group, &args.topic).await? {
        results.push(check_write_error(code, None, &format!("{group} in {name}")));
        let status = if code.is_error() {
            format!("Error: {}", exception(code))
        } else {
            "Successful".to_owned()
        };
        rows.push(vec![name.topic, name.partition.to_string(), status]);
    }
    if results.iter().all(Result::is_ok) {
        print(&format!(
            "Request succeeded for deleting offsets from group {group}."
        ));
    }
    print("");
    print_table(&[("TOPIC", 15), ("PARTITION", 10), ("STATUS", 15)], &rows, " ");
    collect_errors(results)
}

/// Scripts search for the names of these exceptions.
fn exception(code: ErrorCode) -> String {
    let text = match code {
        ErrorCode::GROUP_ID_NOT_FOUND => "GroupIdNotFoundException: The group id does not exist.",
        ErrorCode::NON_EMPTY_GROUP => "GroupNotEmptyException: The group is not empty.",
        _ => return code.to_string(),
    };
    format!("org.apache.kafka.common.errors.{text}")
}
