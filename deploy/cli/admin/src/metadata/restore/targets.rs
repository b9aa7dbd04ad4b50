//! Finds the controllers to restore, and the voter set that they will have.
//!
//! After an interrupted restore the controllers belong to different clusters, so this module identifies them by their
//! node IDs and directories, not by a cluster ID.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::controllers;
use cli_io::address::Address;
use futures::future::join_all;
use grpc::v1::restore_client::RestoreClient;
use grpc::v1::{InspectReply, InspectRequest, SeedVoter};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);

/// A controller that responded.
#[derive(Clone, Debug)]
pub struct Target {
    /// The address at which this command reaches it.
    pub address: Address,
    pub state: InspectReply,
}

/// The controllers to seed. Those that are not voters are seeded too, or they would stay in the replaced cluster.
#[derive(Debug)]
pub struct Targets {
    pub all: Vec<Target>,
    pub voters: Vec<SeedVoter>,
}

/// The responses of the controllers, or the reasons why there are none.
type Responses = Vec<(Address, Result<InspectReply, String>)>;

/// Returns the state of one controller.
///
/// # Errors
/// The reason why there is no reply.
pub async fn inspect(address: &Address, config: &ConnectionConfig) -> Result<InspectReply, String> {
    let send = async |channel| RestoreClient::new(channel).inspect(InspectRequest {}).await;
    controllers::call(address, config.clone(), RPC_TIMEOUT, send).await
}

/// Queries the controllers in `config`, and all that they list.
///
/// # Errors
/// One line per problem.
pub async fn discover(config: &ConnectionConfig) -> Result<Targets, Vec<String>> {
    let mut responses = Responses::new();
    let mut pending = config.brokers.clone();
    while !pending.is_empty() {
        let query = async |address: Address| {
            let response = inspect(&address, config).await;
            (address, response)
        };
        responses.extend(join_all(pending.into_iter().map(query)).await);
        pending = unqueried_addresses(&responses);
    }
    select_targets(&responses, &config.brokers)
}

fn unqueried_addresses(responses: &Responses) -> Vec<Address> {
    let replies = || responses.iter().flat_map(|(_, response)| response);
    let mut addresses = Vec::new();
    for listed in replies().flat_map(|reply| reply.voters.iter().chain(&reply.others)) {
        if let Ok(address) = listed.address.parse()
            && !replies().any(|reply| reply.id == listed.id)
            && !responses.iter().any(|(queried, _)| *queried == address)
            && !addresses.contains(&address)
        {
            addresses.push(address);
        }
    }
    addresses
}

fn select_targets(responses: &Responses, given: &[Address]) -> Result<Targets, Vec<String>> {
    let mut problems = Vec::new();
    let mut all = Vec::<Target>::new();
    for (address, response) in responses {
        let Ok(state) = response.clone() else { continue };
        match all.iter().find(|known| known.state.id == state.id) {
            None => all.push(Target {
                address: address.clone(),
                state,
            }),
            Some(known) if known.state.directory == state.directory => {}
            Some(known) => problems.push(format!(
                "{} and {address} both have node.id={}; stop one, or correct --controllers",
                known.address, state.id
            )),
        }
    }
    let failure = |address: &str| {
        let queried = responses
            .iter()
            .find(|(queried, _)| queried.to_string() == address);
        queried.and_then(|(_, response)| response.clone().err())
    };
    let listed = voter_addresses(&all);
    let mut voters = Vec::new();
    for (id, address) in listed.clone() {
        match all.iter().find(|target| target.state.id == id) {
            Some(target) => voters.push(SeedVoter {
                id,
                address,
                directory: target.state.directory.clone(),
            }),
            None => problems.push(format!(
                "controller {id} does not respond at {address}: {}. Every voter must respond: start it with \
                 an empty directory, or add the address at which it is reachable to --controllers",
                failure(&address).unwrap_or_else(|| "another controller has its address".to_owned())
            )),
        }
    }
    let unlisted = given
        .iter()
        .map(Address::to_string)
        .filter(|given| !listed.values().any(|address| address == given));
    problems.extend(unlisted.filter_map(|address| Some(format!("{address}: {}", failure(&address)?))));
    problems.extend(find_separate_quorums(&all));
    if problems.is_empty() && voters.is_empty() {
        problems.push("the controllers have not formed a quorum yet; start all of them".to_owned());
    }
    if problems.is_empty() {
        Ok(Targets { all, voters })
    } else {
        Err(problems)
    }
}

/// Returns every voter that any controller lists. The address by which a peer knows a voter has precedence over the
/// voter's own.
fn voter_addresses(all: &[Target]) -> BTreeMap<i32, String> {
    let mut addresses = BTreeMap::new();
    for Target { state, .. } in all {
        for voter in &state.voters {
            if voter.id != state.id || !addresses.contains_key(&voter.id) {
                addresses.insert(voter.id, voter.address.clone());
            }
        }
    }
    addresses
}

fn find_separate_quorums(all: &[Target]) -> Option<String> {
    let mut with_voters = all.iter().filter(|target| !target.state.voters.is_empty());
    let first = with_voters.next()?;
    let is_shared = |id: i32| first.state.voters.iter().any(|voter| voter.id == id);
    let other = with_voters.find(|target| !target.state.voters.iter().any(|voter| is_shared(voter.id)))?;
    Some(format!(
        "{} and {} are configured as separate quorums; name the controllers of only one in --controllers",
        first.address, other.address
    ))
}

#[cfg(test)]
mod tests {
    use grpc::v1::ControllerAddress;

    use super::*;

    fn response(
        host: &str,
        id: i32,
        directory: &str,
        voters: &[i32],
    ) -> (Address, Result<InspectReply, String>) {
        let voter = |id: &i32| ControllerAddress {
            id: *id,
            address: format!("controller-{id}:9093"),
        };
        let reply = InspectReply {
            id,
            directory: directory.into(),
            voters: voters.iter().map(voter).collect(),
            ..InspectReply::default()
        };
        (format!("{host}:9093").parse().unwrap(), Ok(reply))
    }

    fn problem(responses: &Responses) -> String {
        select_targets(responses, &[]).unwrap_err().join("\n")
    }

    #[test]
    fn voters_keep_their_own_addresses_and_an_observer_is_seeded_without_a_vote() {
        let responses = vec![
            response("tunnel", 1, "a", &[1]),
            response("second-tunnel", 1, "a", &[1]),
            response("observer", 2, "b", &[1]),
        ];

        let Targets { all, voters } = select_targets(&responses, &[]).unwrap();

        assert_eq!(
            all.iter().map(|target| target.state.id).collect::<Vec<_>>(),
            [1, 2]
        );
        let voters: Vec<_> = voters.iter().map(|voter| voter.address.as_str()).collect();
        assert_eq!(voters, ["controller-1:9093"]);
    }

    #[test]
    fn controllers_that_are_not_one_complete_quorum_are_rejected() {
        let first = response("one", 1, "a", &[1]);

        assert!(problem(&vec![response("one", 1, "a", &[1, 2])]).contains("controller 2 does not respond"));
        assert!(problem(&vec![first.clone(), response("two", 1, "b", &[1])]).contains("both have node.id=1"));
        assert!(problem(&vec![first, response("two", 2, "b", &[2])]).contains("separate quorums"));
        assert!(problem(&vec![response("one", 1, "a", &[])]).contains("not formed a quorum"));
    }
}
