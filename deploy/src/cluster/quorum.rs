//! The controllers of a cluster, found and asked how they are, for what only they can tell.

use ids::ControllerId;
use metadata::finalising::ControllerFeatures;
use millrace_proto::convert::controller_features;
use millrace_proto::v1::{StatusReply, VoterStatus};

use super::access::Access;
use super::client::Client;
use super::{ask, controllers};
use crate::address::Address;
use crate::outcome::Failure;

/// Those that answered.
#[derive(Debug)]
pub struct Quorum {
    /// How they are reached.
    pub access: Access,
    /// At least one; the active one first, then who has the most.
    pub members: Vec<(Address, StatusReply)>,
}

impl Quorum {
    /// Those that are named, else those that a broker is configured with; and whom they know.
    ///
    /// # Errors
    /// When none answers.
    pub async fn find(access: &Access, mut named: Vec<Address>) -> Result<Quorum, Failure> {
        if named.is_empty() {
            named = known_to_a_broker(access)
                .await
                .map_err(|why| Failure::Refused(format!("{why}\nname controllers with --controllers")))?;
        }
        let access = access.to(named);
        let mut answers = controllers::statuses(&access).await;
        controllers::ask_the_rest(&access, &mut answers).await;
        let mut why = vec![
            "no controller answers. They are asked themselves: from where they can be reached, and with TLS as one of super.users".to_owned(),
        ];
        let mut members = Vec::new();
        for (address, answer) in answers {
            match answer {
                Ok(reply) => members.push((address, reply)),
                Err(error) => why.push(format!("{address}: {error}")),
            }
        }
        members.sort_by_key(|(_, reply)| std::cmp::Reverse((reply.active, reply.committed_end)));
        match members.is_empty() {
            true => Err(Failure::Refused(why.join("\n"))),
            false => Ok(Quorum { access, members }),
        }
    }

    /// Where the active one is.
    pub fn active(&self) -> Option<&Address> {
        self.members
            .iter()
            .find(|(_, reply)| reply.active)
            .map(|(address, _)| address)
    }

    /// What everybody runs who has a vote or is to get one: as it says now, else as it told the active one last.
    pub fn releases(&self) -> ControllerFeatures {
        let (_, best) = &self.members[0];
        let levels = |it: &VoterStatus| match self.members.iter().find(|(_, reply)| reply.id == it.id) {
            Some((_, reply)) => Some(controller_features(&reply.features)),
            None => (!it.features.is_empty()).then(|| controller_features(&it.features)),
        };
        best.voters
            .iter()
            .chain(&best.learners)
            .map(|it| (ControllerId(it.id), levels(it)))
            .collect()
    }
}

async fn known_to_a_broker(access: &Access) -> Result<Vec<Address>, Failure> {
    let mut client = Client::connect(access).await?;
    let brokers = ask::cluster(&mut client).await?.brokers;
    let found = ask::controllers(&mut client, &brokers).await?;
    found.ok_or_else(|| Failure::Refused("the broker does not say where the controllers are".to_owned()))
}
