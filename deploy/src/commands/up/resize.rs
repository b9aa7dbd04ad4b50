//! Another number of controllers on the same data. Those that come and those that go run together for a moment, without brokers: a
//! quorum changes only while its majority is there.

use millrace_proto::v1::VoterChange;

use super::layout::Layout;
use super::nodes::Nodes;
use super::plan::{Plan, Role};
use super::stop;
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::voters;
use crate::commands::options::by_file;
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::table::counted;
use crate::terminal::tell;

/// Gives a vote to the first so many controllers of the plan, and to no other. False if it was told to stop before.
///
/// # Errors
/// When a controller ends or refuses.
pub async fn to(wanted: u8, layout: &Layout, signals: &mut Interrupt) -> Result<bool, Failure> {
    tell(&format!(
        "changing the quorum to {}",
        counted(wanted, "controller")
    ));
    let mut plan = layout.plan.clone();
    plan.nodes.retain(|node| node.role == Role::Controller);
    let mut nodes = Nodes::start(&plan, &layout.binaries)?;
    let done = tokio::select! {
        changed = change(&plan, wanted) => changed.map(|()| true),
        ended = nodes.next_end() => Err(Failure::Refused(format!(
            "{} ended while the quorum was changed; mend what its log says and start again:\n{}",
            ended.name,
            ended.last_lines.join("\n")
        ))),
        () = signals.next() => Ok(false),
    };
    stop::in_order(&mut nodes, signals).await?;
    done
}

async fn change(plan: &Plan, wanted: u8) -> Result<(), Failure> {
    let addresses = plan.nodes.iter().map(|node| node.address.clone());
    let all = by_file(plan.client_properties().as_deref())?.to(addresses.collect());
    for (place, node) in (0..).zip(&plan.nodes) {
        let change = if place < wanted {
            VoterChange::Add
        } else {
            VoterChange::Remove
        };
        // One that the leader has not met yet would be taken in after it was found to have no vote.
        for change in [VoterChange::Add, change] {
            let ask = async || voters::at_controllers(&all, change, node.id, false).await;
            voters::insist(Again::every(PAUSE), ask).await?;
        }
    }
    Ok(())
}
