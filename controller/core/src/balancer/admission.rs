//! Limits how many of the planned moves start.

use std::collections::{BTreeMap, BTreeSet};

use ids::BrokerId;
use metadata::balancer::{BalancerSettings, Goal};

/// The driver applies a round's steps in one go, and must stay responsive.
const ELECTIONS_MAX: usize = 500;

/// A copy that takes its share of the throttle.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub goal: Goal,
    pub leader: Option<BrokerId>,
    pub to: BrokerId,
    /// The bytes per second that producers add meanwhile.
    pub write_rate: u64,
}

/// The moves that are running or were admitted in this round.
#[derive(Debug, Default)]
pub(super) struct Admission {
    /// The reasons why moves were not admitted.
    pub waits: BTreeSet<&'static str>,
    elections: usize,
    repairs: u64,
    transfers: u64,
    /// The write rates of the transfers, by their source and by their target.
    sent: BTreeMap<Option<BrokerId>, u64>,
    fetched: BTreeMap<BrokerId, u64>,
}

impl Admission {
    pub(super) fn add(&mut self, transfer: Transfer) {
        self.transfers += 1;
        self.repairs += u64::from(transfer.goal == Goal::Repair);
        *self.sent.entry(transfer.leader).or_default() += transfer.write_rate;
        *self.fetched.entry(transfer.to).or_default() += transfer.write_rate;
    }

    /// Transfers that are together written faster than the throttle would never finish, so half of it stays for catching up.
    pub(super) fn admit_transfer(&mut self, settings: &BalancerSettings, transfer: Transfer) -> bool {
        let competing = if transfer.goal == Goal::Repair {
            self.repairs
        } else {
            self.transfers
        };
        let fits = |others: Option<&u64>| {
            others.is_none_or(|others| *others == 0 || others + transfer.write_rate <= settings.throttle / 2)
        };
        if competing >= settings.moves_max {
            self.waits
                .insert("further moves wait for running ones, because of balancer.max.concurrent.moves");
            return false;
        }
        if !fits(self.sent.get(&transfer.leader)) || !fits(self.fetched.get(&transfer.to)) {
            self.waits.insert("further moves wait, because new records take half of the throttle; raise balancer.throttle.bytes.per.second");
            return false;
        }
        self.add(transfer);
        true
    }

    pub(super) fn admit_election(&mut self) -> bool {
        self.elections += 1;
        self.elections <= ELECTIONS_MAX
    }
}
