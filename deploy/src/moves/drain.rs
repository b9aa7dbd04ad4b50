//! Empties brokers: they are cordoned, so that nothing new comes, everything is moved off, and they are unregistered.
//!
//! Must not: change anything before it is known that the others can hold it all.

use metadata::moves::{ALL, CORDONED_LOG_DIRS};
use wire::messages::UnregisterBrokerRequest;

use super::mover::{self, Mover, Pace, in_rounds};
use super::picture::Picture;
use super::plan::{self, Targets};
use super::throttles::{self, BROKER, Throttles};
use crate::cluster::access::Access;
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse_change;
use crate::outcome::Failure;
use crate::terminal::tell;

/// The moves that are still to begin.
///
/// # Errors
/// Why the other brokers cannot hold it all.
pub fn planned(picture: &Picture, leaving: &[i32]) -> Result<Targets, Failure> {
    plan::drain(picture, leaving).map_err(|why| Failure::Refused(format!("the drain is refused: {why}")))
}

/// Drains, and unregisters in this order. How many partitions were moved.
///
/// # Errors
/// When it is refused, or the cluster does not answer for long.
pub async fn run(access: &Access, leaving: &[i32], pace: Pace) -> Result<usize, Failure> {
    let mut mover = Mover::at(pace);
    let round = async |client: &mut Client, picture: Picture| {
        let open = planned(&picture, leaving)?;
        // A partition may have been created between the picture and the cordon.
        let was_open = cordon(&picture, leaving, true).await?;
        mover::cancel(client, &picture, |placed| {
            placed.adding.iter().any(|id| leaving.contains(id))
        })
        .await?;
        if !mover
            .go_on(client, &picture, open, |placed| placed.lies_on(leaving))
            .await?
            || was_open
        {
            return Ok(false);
        }
        unregister(client, &picture, leaving).await.map(|()| true)
    };
    in_rounds(access, round).await?;
    Ok(mover.moved.len())
}

/// Gives a drain up: what has moved stays where it is, and the brokers take replicas again.
///
/// # Errors
/// When the cluster does not answer or refuses.
pub async fn cancel(access: &Access, staying: &[i32]) -> Result<(), Failure> {
    let round = async |client: &mut Client, picture: Picture| {
        if mover::cancel(client, &picture, |placed| {
            placed.removing.iter().any(|id| staying.contains(id))
        })
        .await?
        {
            return Ok(false);
        }
        Throttles::default().lift(client, &picture).await?;
        cordon(&picture, staying, false).await?;
        Ok(true)
    };
    in_rounds(access, round).await
}

/// Closes or opens those of the brokers that run: each takes its own configuration alone. False if all were so already.
async fn cordon(picture: &Picture, brokers: &[i32], closed: bool) -> Result<bool, Failure> {
    let mut changed = false;
    for (id, holder) in picture
        .brokers
        .iter()
        .filter(|(id, holder)| brokers.contains(id) && holder.is_open == closed)
    {
        let Some(own) = &holder.access else {
            tell(&format!(
                "broker {id} does not answer; if it was cordoned, cancel once more when it runs"
            ));
            continue;
        };
        let change = throttles::resource(
            BROKER,
            &id.to_string(),
            [(CORDONED_LOG_DIRS, closed.then(|| ALL.to_owned()))],
        );
        throttles::alter(&mut Client::connect(own).await?, vec![change]).await?;
        changed = true;
    }
    Ok(changed)
}

async fn unregister(client: &mut Client, picture: &Picture, leaving: &[i32]) -> Result<(), Failure> {
    if let Some(topic) = &picture.unseen {
        return Err(Failure::Refused(format!(
            "brokers hold {topic}, which is not described to whoever asks; a drain must be allowed to describe every topic"
        )));
    }
    for broker_id in leaving
        .iter()
        .copied()
        .filter(|id| picture.brokers.contains_key(id))
    {
        let (_, answer) = client.ask(0, &UnregisterBrokerRequest { broker_id }).await?;
        refuse_change(
            answer.error_code,
            answer.error_message.as_deref(),
            &format!("broker {broker_id}"),
        )?;
    }
    Ok(())
}
