//! `kafka-consumer-groups --describe`.

use cli_admin::group::describe::{log_end_offsets, partition_views};
use cli_admin::group::members::{self, MemberView};
use cli_client::groups::{self, CLASSIC, CONSUMER, DEAD, GroupDescription};
use cli_client::{Cluster, group_offsets};
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::list::join;
use cli_io::terminal::{eprint, print};

use super::args::GroupsArgs;
use crate::tools::columns::{or_dash, print_table};

/// Prints the offsets, the members or the state of a group.
pub async fn run(cluster: &mut Cluster, group: &str, args: &GroupsArgs) -> Result<(), CliError> {
    let (description, coordinator) = groups::describe(cluster, group).await?;
    if description.state() == DEAD {
        print("");
        print(&format!(
            "Error: Executing consumer group command failed due to \
             org.apache.kafka.common.errors.GroupIdNotFoundException: Group {group} not found."
        ));
        return Err(CliError::Failed(format!(
            "Consumer group '{group}' does not exist."
        )));
    }
    description.check(group)?;
    check_type(&description)?;
    match description.state() {
        "Stable" => {}
        "Empty" => eprint(&format!("Consumer group '{group}' has no active members.")),
        _ => eprint(&format!("Warning: Consumer group '{group}' is rebalancing.")),
    }
    let members = members::views(&description);
    if args.members {
        print_members(&description, &members, args);
    } else if args.state.is_some() {
        cluster.metadata(&[]).await?;
        print_state(cluster, &description, &coordinator, args);
    } else {
        print_offsets(cluster, group, &members).await?;
    }
    Ok(())
}

/// Rejects a share group or a streams group, as Kafka's tool does.
pub fn check_type(description: &GroupDescription) -> Result<(), CliError> {
    if [CLASSIC, CONSUMER].contains(&description.kind()) {
        return Ok(());
    }
    Err(CliError::Failed(format!(
        "{} is a {} group; see `millrace group --help`",
        description.name(),
        description.kind()
    )))
}

async fn print_offsets(cluster: &mut Cluster, group: &str, members: &[MemberView]) -> Result<(), CliError> {
    let partitions = partition_views(members, &group_offsets::fetch_offsets(cluster, group).await?);
    let ends = log_end_offsets(cluster, &partitions).await;
    let mut rows = Vec::new();
    for mut view in partitions {
        view.set_log_end(ends.get(&(view.topic.clone(), view.partition)).copied());
        let member = members
            .iter()
            .find(|member| Some(&member.id) == view.member.as_ref());
        rows.push(vec![
            group.to_owned(),
            view.topic,
            view.partition.to_string(),
            or_dash(view.committed),
            or_dash(view.log_end),
            or_dash(view.lag),
            or_dash(view.member),
            or_dash(member.map(host)),
            or_dash(member.map(|member| &member.client)),
        ]);
    }
    let columns = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("CURRENT-OFFSET", 15),
        ("LOG-END-OFFSET", 15),
        ("LAG", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 0),
    ];
    print("");
    print_table(&columns, &rows, " ");
    Ok(())
}

fn print_members(group: &GroupDescription, members: &[MemberView], args: &GroupsArgs) {
    let (_, target_epoch) = group.epochs().unzip();
    let has_instances = members.iter().any(|member| member.instance.is_some());
    let mut columns = vec![("GROUP", 15), ("CONSUMER-ID", 15)];
    if has_instances {
        columns.push(("GROUP-INSTANCE-ID", 17));
    }
    columns.extend([("HOST", 15), ("CLIENT-ID", 15), ("#PARTITIONS", 15)]);
    if args.verbose {
        columns.extend([
            ("CURRENT-EPOCH", 15),
            ("CURRENT-ASSIGNMENT", 20),
            ("TARGET-EPOCH", 15),
            ("TARGET-ASSIGNMENT", 20),
        ]);
    } else {
        columns.push(("", 0));
    }
    let row = |member: &MemberView| {
        let mut row = vec![group.name().to_owned(), member.id.clone()];
        if has_instances {
            row.push(or_dash(member.instance.as_ref()));
        }
        let count: usize = member.partitions.values().map(Vec::len).sum();
        row.extend([host(member), member.client.clone(), count.to_string()]);
        if args.verbose {
            let target = member.target_partitions.iter().flatten();
            row.extend([
                or_dash(member.epoch),
                assignment(&member.partitions),
                or_dash(target_epoch),
                assignment(target),
            ]);
        }
        row
    };
    print("");
    print_table(&columns, &Vec::from_iter(members.iter().map(row)), " ");
}

fn print_state(cluster: &Cluster, group: &GroupDescription, coordinator: &Address, args: &GroupsArgs) {
    let id = cluster
        .brokers()
        .iter()
        .find(|(_, address)| *address == coordinator);
    let mut columns = vec![
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("ASSIGNMENT-STRATEGY", 20),
        ("STATE", 20),
    ];
    let mut row = vec![
        group.name().to_owned(),
        format!("{coordinator}  ({})", or_dash(id.map(|(id, _)| id))),
        or_dash(Some(group.assignor())),
        group.state().to_owned(),
    ];
    if args.verbose {
        let (group_epoch, assignment_epoch) = group.epochs().unzip();
        columns.extend([("GROUP-EPOCH", 15), ("TARGET-ASSIGNMENT-EPOCH", 25)]);
        row.extend([or_dash(group_epoch), or_dash(assignment_epoch)]);
    }
    columns.push(("#MEMBERS", 0));
    row.push(group.member_count().to_string());
    print("");
    print_table(&columns, &[row], " ");
}

/// Java prints an address after a slash.
fn host(member: &MemberView) -> String {
    format!("/{}", member.host.trim_start_matches('/'))
}

/// Formats partitions as `orders:0,1;refunds:2`.
fn assignment<'a>(
    topics: impl IntoIterator<Item = (&'a String, impl IntoIterator<Item = &'a i32>)>,
) -> String {
    let topics = topics
        .into_iter()
        .map(|(name, partitions)| format!("{name}:{}", join(partitions, ",")));
    or_dash(Some(Vec::from_iter(topics).join(";")))
}
