//! `millrace partition balance`.

use clap::Args;
use wire::messages::ElectLeadersRequest;

use crate::cluster::ask::CHANGE_TIMEOUT_MS;
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse;
use crate::commands::options::Bootstrap;
use crate::moves::mover::{Mover, Pace, in_rounds};
use crate::moves::picture::Picture;
use crate::moves::plan::{self, Targets};
use crate::moves::proposal;
use crate::outcome::Failure;
use crate::terminal::table::counted;
use crate::terminal::{Style, say, say_json, tell};

/// Options of `balance`.
#[derive(Debug, Args)]
pub struct BalanceArgs {
    #[command(flatten)]
    bootstrap: Bootstrap,
    #[command(flatten)]
    pace: Pace,
    /// Do it; otherwise it is only shown.
    #[arg(long)]
    execute: bool,
}

/// Proposes moves, and makes them if it is told to.
///
/// # Errors
/// When the cluster refuses or does not answer.
pub async fn run(args: &BalanceArgs, style: Style) -> Result<(), Failure> {
    let access = args.bootstrap.access()?;
    let before = Picture::take(&mut Client::connect(&access).await?).await?;
    for (id, _) in before.brokers.iter().filter(|(_, holder)| !holder.is_open) {
        tell(&format!(
            "broker {id} is cordoned or does not answer: what it holds stays as it is"
        ));
    }
    let targets = plan::balance(&before);
    if style == Style::Text {
        proposal::lines(&before, &targets)
            .iter()
            .for_each(|line| say(line));
    }
    let mut mover = Mover::at(args.pace);
    if args.execute {
        let round = async |client: &mut Client, now: Picture| {
            let open = still_open(&targets, &before, &now);
            match mover.go_on(client, &now, open, |_| true).await? {
                true => elect_preferred(client).await.map(|()| true),
                false => Ok(false),
            }
        };
        in_rounds(&access, round).await?;
    }
    match (style, args.execute) {
        (Style::Json, executed) => say_json(&proposal::json(&before, &targets, executed)),
        (Style::Text, true) => say(&format!("{} moved.", counted(mover.moved.len(), "partition"))),
        (Style::Text, false) => say("Nothing was changed; --execute carries it out."),
    }
    Ok(())
}

/// The moves of partitions that lie as they did when it was planned.
fn still_open(targets: &Targets, before: &Picture, now: &Picture) -> Targets {
    let mut open = targets.clone();
    open.retain(|name, _| {
        now.partitions
            .get(name)
            .is_some_and(|placed| !placed.is_moving() && placed.target == before.partitions[name].target)
    });
    open
}

async fn elect_preferred(client: &mut Client) -> Result<(), Failure> {
    let question = ElectLeadersRequest {
        topic_partitions: None,
        timeout_ms: CHANGE_TIMEOUT_MS,
        ..Default::default()
    };
    let (_, answer) = client.ask(2, &question).await?;
    refuse(answer.error_code, None, "leaders cannot be elected")?;
    let results = answer
        .replica_election_results
        .iter()
        .flat_map(|topic| &topic.partition_result);
    let left = results.filter(|one| one.error_code.is_error()).count();
    if 0 < left {
        tell(&format!(
            "the preferred leader of {} is not in sync, and does not lead yet",
            counted(left, "partition")
        ));
    }
    Ok(())
}
