//! What a controller that begins must hear before it believes its own disk. A directory that was put back to an older state
//! looks whole; what was decided since is then known to others alone.
//!
//! Must not know how others are asked, or the time.

use std::collections::BTreeMap;

/// The last entry of a log: its term, then its index. The greater one is the newer one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place(pub u64, pub u64);

/// What is still waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Patience {
    /// Every other controller is to say how far it is.
    ForEverybody,
    /// Of those that answered, the one that has most is to lead.
    ForTheNewest,
    /// A majority must answer, and nothing else.
    Lost,
}

/// What another controller says of itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Said {
    /// The end of its log, if it has a vote and any entry.
    pub last: Option<Place>,
    /// Whether it leads a majority.
    pub leads: bool,
}

/// How far a member doubts what its own disk holds.
#[derive(Clone, Debug)]
pub struct Doubt {
    /// The other controllers, and what each said that answered last time.
    others: BTreeMap<u64, Option<Said>>,
    patience: Patience,
    /// The log names nobody else, and bootstrap servers may know better.
    is_unasked: bool,
    /// The end of the log by which the others are known, where that is another's.
    known_by: Option<Place>,
}

impl Doubt {
    /// That of a member which alone can know what was decided, or has promised nothing yet.
    pub fn none() -> Doubt {
        Doubt::about([])
    }

    /// That of a member beside others.
    pub fn about(others: impl IntoIterator<Item = u64>) -> Doubt {
        Doubt {
            others: others.into_iter().map(|id| (id, None)).collect(),
            patience: Patience::ForEverybody,
            is_unasked: false,
            known_by: None,
        }
    }

    /// Where there are bootstrap servers, a member does not believe that it is alone before it has asked them once.
    pub fn unasked(self, has_servers: bool) -> Doubt {
        let is_unasked = has_servers && self.others.is_empty();
        Doubt { is_unasked, ..self }
    }

    /// Everybody was asked who can be found.
    pub fn has_asked(&mut self) {
        self.is_unasked = false;
    }

    /// A log that is newer than this member's has these other voters: some may have come since, and some be gone for good.
    pub fn learn(&mut self, by: Option<Place>, others: impl IntoIterator<Item = u64>) {
        if !self.is_over() && self.known_by < by {
            self.known_by = by;
            self.others = others
                .into_iter()
                .map(|id| (id, self.others.remove(&id).flatten()))
                .collect();
        }
    }

    /// Another controller was asked; nothing is what a silent one says.
    pub fn asked(&mut self, id: u64, said: Option<Said>) {
        if let Some(held) = self.others.get_mut(&id) {
            *held = said;
        }
    }

    /// Time has passed.
    pub fn lose_patience(&mut self, patience: Patience) {
        self.patience = self.patience.max(patience);
    }

    /// Nothing is in doubt any more.
    pub fn end(&mut self) {
        *self = Doubt::none();
    }

    /// Whether nothing is.
    pub fn is_over(&self) -> bool {
        self.others.is_empty() && !self.is_unasked
    }

    /// How many answered.
    fn heard(&self) -> usize {
        self.others.values().flatten().count()
    }

    /// Whether a majority is there, this one included.
    pub fn has_majority(&self) -> bool {
        !self.is_unasked && 1 + self.others.len() < 2 * (1 + self.heard())
    }

    /// Whether a log that ends at `last` may lead, as far as is known.
    pub fn allows(&self, last: Option<Place>) -> bool {
        let waited = self.heard() == self.others.len() || Patience::ForEverybody < self.patience;
        let mut said = self.others.values().flatten();
        let is_led = said.clone().any(|said| said.leads);
        let is_newest = said.all(|said| said.last <= last);
        self.has_majority() && waited && !is_led && (is_newest || self.patience == Patience::Lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Option<Place> = Some(Place(3, 40));
    const NEW: Option<Place> = Some(Place(4, 30));

    fn ends(last: Option<Place>) -> Option<Said> {
        Some(Said { last, leads: false })
    }

    #[test]
    fn nobody_is_supported_before_everybody_said_how_far_it_is() {
        let mut doubt = Doubt::about([2, 3]);
        assert!(!doubt.allows(NEW));
        doubt.asked(2, ends(OLD));
        assert!(!doubt.allows(NEW));
        doubt.asked(3, ends(OLD));
        assert!(doubt.allows(OLD));
    }

    #[test]
    fn who_has_less_than_another_is_not_supported_until_that_one_had_its_time() {
        let mut doubt = Doubt::about([2, 3]);
        doubt.asked(2, ends(OLD));
        doubt.asked(3, ends(NEW));
        assert!(!doubt.allows(OLD));
        assert!(doubt.allows(NEW));
        doubt.lose_patience(Patience::Lost);
        assert!(doubt.allows(OLD));
    }

    #[test]
    fn one_that_is_away_is_waited_for_only_for_a_while_and_a_majority_always() {
        let mut doubt = Doubt::about([2, 3]);
        doubt.lose_patience(Patience::ForTheNewest);
        assert!(!doubt.allows(NEW));
        doubt.asked(2, ends(OLD));
        assert!(doubt.allows(NEW));
        doubt.asked(2, None);
        doubt.lose_patience(Patience::Lost);
        assert!(!doubt.allows(NEW));
    }

    #[test]
    fn nobody_else_is_supported_while_one_leads() {
        let mut doubt = Doubt::about([2]);
        let leads = true;
        doubt.asked(2, Some(Said { last: OLD, leads }));
        doubt.lose_patience(Patience::Lost);
        assert!(!doubt.allows(NEW));
    }

    #[test]
    fn one_without_a_vote_holds_up_nobody() {
        let mut doubt = Doubt::about([2]);
        doubt.asked(2, ends(None));
        assert!(doubt.allows(None));
    }

    #[test]
    fn those_that_a_newer_log_has_removed_are_not_waited_for() {
        let mut doubt = Doubt::about([2, 3, 4, 5]);
        doubt.asked(2, ends(NEW));
        doubt.lose_patience(Patience::Lost);
        assert!(!doubt.allows(NEW));
        doubt.learn(NEW, [2, 3]);
        assert!(doubt.allows(NEW));
    }

    #[test]
    fn a_copy_from_the_time_when_it_was_alone_hears_of_the_others() {
        let mut doubt = Doubt::none().unasked(true);
        assert!(!doubt.allows(OLD));
        doubt.learn(NEW, [2, 3]);
        doubt.has_asked();
        assert!(!doubt.allows(OLD));
    }

    #[test]
    fn an_only_controller_has_nobody_to_ask() {
        assert!(Doubt::none().allows(None));
    }
}
