//! The order in which a plan pursues its goals.

use metadata::balancer::Goal;

use crate::cluster_model::Planner;
use crate::load::Resource;

/// Bytes and counts affect each other. They settle within two or three turns.
const BALANCE_TURNS_MAX: usize = 10;

impl Planner {
    /// Plans the moves of every goal up to `last`.
    pub fn pursue_goals(&mut self, last: Goal) {
        for goal in Goal::ALL.into_iter().filter(|goal| *goal <= last) {
            match goal {
                Goal::Repair => self.replace_leaving_brokers(),
                Goal::RackSpread => self.spread_over_racks(),
                Goal::DiskUsage => self.relieve_disks(),
                Goal::NewBroker => self.fill_new_brokers(),
                Goal::LeaderRack => self.move_leaders_to_their_racks(),
                Goal::Traffic => {
                    self.even_out_leaders(Resource::Traffic);
                    self.report_overload(goal, Resource::Traffic);
                }
                Goal::Storage => {
                    self.even_out_storage();
                    self.report_overload(goal, Resource::Bytes);
                }
            }
        }
    }

    /// Evens out the storage, and then the number of leaders, for a caller that does not know the traffic.
    pub fn balance_without_traffic(&mut self) {
        self.move_leaders_to_their_racks();
        for _ in 0..BALANCE_TURNS_MAX {
            let before = self.moves.len();
            self.even_out_storage();
            self.even_out_leaders(Resource::Leaders);
            if self.moves.len() == before {
                return;
            }
        }
    }
}
