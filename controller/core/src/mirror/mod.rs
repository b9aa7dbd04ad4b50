//! Decides the commands for mirrors: an operator's in `admin`, `promote` and `recopy`, and those of brokers in `follow`.

mod admin;
mod follow;
mod promote;
mod recopy;

use metadata::feature::RequiredLevel;
use metadata::mirror::{MirrorAction, MirrorCommand, MirrorState, Promotion};
use metadata::security::Operation;

use crate::decision::{Decision, DecisionContext};
use crate::features::gate;
use crate::policies::PolicyEnforcer;
use crate::refusal::Refusal;

pub use admin::pause_all;

/// Decides a command.
///
/// # Errors
/// The requester is not authorized, the feature level is too low, or the mirror's state does not allow the action.
pub fn alter(
    context: &DecisionContext<'_>,
    command: &MirrorCommand,
    entropy: u128,
) -> Result<Decision, Refusal> {
    // A mirror creates topics and ACLs on its own, so it needs the permission that changes ACLs.
    context.authorize_cluster(Operation::Alter)?;
    gate::require_levels(context.image, &[RequiredLevel::FOR_MIRRORS])?;
    if matches!(command.action, MirrorAction::Create(_) | MirrorAction::Update(_)) {
        PolicyEnforcer::new(context).check_mirror()?;
    }
    let name = command.mirror.as_str();
    if let MirrorAction::Create(settings) = &command.action {
        return admin::create(context, command, settings);
    }
    let mirror = context.image.mirrors.by_name.get(name).ok_or_else(|| {
        Refusal::ResourceNotFound(format!(
            "there is no mirror {name:?}; `millrace mirror status` lists the mirrors"
        ))
    })?;
    if ![mirror.source_cluster_id.as_str(), ""].contains(&command.source_cluster_id.as_str()) {
        return Err(Refusal::InvalidRequest(format!(
            "the source has cluster ID {:?}, but mirror {name} copies from {:?}; check bootstrap.servers",
            command.source_cluster_id, mirror.source_cluster_id
        )));
    }
    match &command.action {
        MirrorAction::Update(settings) => admin::update(context, name, mirror, settings),
        MirrorAction::SetState(MirrorState::Promoted) => {
            let promotion = Promotion {
                is_forced: true,
                ..Promotion::default()
            };
            promote::promote(context, name, mirror, &promotion)
        }
        MirrorAction::Promote(promotion) => promote::promote(context, name, mirror, promotion),
        MirrorAction::Recopy(partitions) => recopy::recopy(context, name, mirror, partitions),
        MirrorAction::SetState(state) => admin::set_state(name, mirror, *state),
        MirrorAction::Delete { deletes_topics } => admin::delete(context, name, *deletes_topics),
        MirrorAction::Follow(changes) if context.requester.is_none() => {
            follow::apply(context, name, changes, entropy)
        }
        MirrorAction::Stop(partitions) if context.requester.is_none() => {
            Ok(follow::stop(context.image, name, partitions))
        }
        MirrorAction::MarkStale(partitions) if context.requester.is_none() => {
            Ok(follow::mark_stale(context.image, name, partitions))
        }
        _ => Err(Refusal::InvalidRequest(
            "only brokers may report the state of a source".to_owned(),
        )),
    }
}
