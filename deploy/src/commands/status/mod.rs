//! `millrace status`: the quorum, the brokers and their disks, partitions that nobody leads or too few hold, and
//! transactions that readers wait for. What cannot be asked is said to be unknown, never to be well.

pub mod args;
mod certificates;
mod disks;
mod gather;
mod held;
mod leaderless;
mod lines;
mod partitions;
mod quorum;
#[cfg(test)]
mod tests;
mod unserved;
mod view;

use std::time::Duration;

use crate::cluster::access::Access;
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::{self, Style, say, say_json, tell, wipe};

use args::StatusArgs;
use gather::look;
use lines::lines;

/// Asks and shows.
///
/// # Errors
/// When no broker answers, and with `--check` when something is wrong or unknown.
pub async fn run(args: &StatusArgs, style: Style) -> Result<(), Failure> {
    let access = args.at.access()?;
    match args.watch {
        None => once(args, &access, style).await,
        Some(seconds) => watch(args, &access, Duration::from_secs(seconds), style).await,
    }
}

/// Again and again. What fails now may be well the next time.
async fn watch(args: &StatusArgs, access: &Access, period: Duration, style: Style) -> Result<(), Failure> {
    let mut interrupt = Interrupt::new()?;
    loop {
        let shown = tokio::select! {
            shown = look(args, access) => shown,
            () = interrupt.next() => return Ok(()),
        };
        match (&shown, style) {
            (Ok(view), Style::Json) => say(&serde_json::json!(view).to_string()),
            (Ok(view), Style::Text) => {
                wipe();
                lines(view).iter().for_each(|line| say(line));
                say("");
                view.troubles().iter().for_each(|line| say(&format!("! {line}")));
            }
            (Err(failure), _) => tell(&format!("millrace: {failure}")),
        }
        terminal::delivered()?;
        tokio::select! {
            () = tokio::time::sleep(period) => {}
            () = interrupt.next() => return Ok(()),
        }
    }
}

async fn once(args: &StatusArgs, access: &Access, style: Style) -> Result<(), Failure> {
    let view = look(args, access).await?;
    match style {
        Style::Json => say_json(&view),
        Style::Text => lines(&view).iter().for_each(|line| say(line)),
    }
    let troubles = view.troubles();
    let bad = view.brokers.is_none() || (args.check && !troubles.is_empty());
    if bad {
        Err(Failure::Refused(troubles.join("\n")))
    } else {
        Ok(())
    }
}
