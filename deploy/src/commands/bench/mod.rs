//! `millrace bench`: how fast a cluster is and what it costs.
//!
//! The load generator shares the machine with the brokers, so it must cost little: batches are built once and only
//! their headers and one stamp are written anew. Nothing here knows which system it talks to.

pub mod args;
mod batch;
mod clock;
pub mod compare;
mod figures;
mod floor;
mod gauge;
mod link;
mod load;
mod process;
mod read;
mod report;
mod schedule;
mod sealed;
mod stages;
mod target;
mod write;

use host::Process;

use crate::cluster::scratch;
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json};
use crate::typed::all;

use args::{BenchArgs, BenchCommand, RunArgs};
use load::{Eyes, Load, Measured};
use process::Watched;

/// Measures and shows.
///
/// # Errors
/// When the cluster cannot be asked, or refuses or loses a record of the load.
pub async fn run(args: &BenchArgs, style: Style) -> Result<(), Failure> {
    match &args.command {
        None => one(&args.run, style).await,
        Some(BenchCommand::Compare(args)) => compare::run(args, style).await,
        Some(BenchCommand::Floor(args)) => {
            let load = Load::of(&args.load, false);
            let files = (args.load.partitions, args.load.replication_factor);
            show(&load, &floor::run(&args.dir, files, &load).await?, style);
            Ok(())
        }
        Some(BenchCommand::Sink(args)) => floor::sink::run(args),
    }
}

async fn one(args: &RunArgs, style: Style) -> Result<(), Failure> {
    let load = Load::of(&args.load, !args.write_only);
    let access = args.at.access()?;
    let name = match &args.topic {
        Some(name) => name.clone(),
        None => {
            scratch::create(
                &access,
                "bench",
                args.load.partitions,
                args.load.replication_factor,
            )
            .await?
        }
    };
    let brokers = match (args.metrics.is_empty(), args.pids.is_empty()) {
        (false, _) => Watched::Metrics(all(&args.metrics)),
        (true, false) => Watched::Processes(all(&args.pids).into_iter().map(Process::from_pid).collect()),
        (true, true) => Watched::listening(&load::brokers(&access).await?),
    };
    let pages = match &brokers {
        Watched::Metrics(pages) => pages.clone(),
        Watched::Processes(_) => stages::pages(&access).await,
    };
    let eyes = Eyes {
        brokers,
        pages,
        everything: Vec::new(),
    };
    let measured = load::run(&access, &name, &load, &eyes).await;
    if args.topic.is_none() {
        scratch::delete(&access, &name).await?;
    }
    show(&load, &measured?, style);
    Ok(())
}

fn show(load: &Load, measured: &Measured, style: Style) {
    match style {
        Style::Json => say_json(&report::json(load, measured)),
        Style::Text => report::lines(load, measured).iter().for_each(|line| say(line)),
    }
}
