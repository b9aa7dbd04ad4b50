//! Whether any controller is left for a broker that leaves. One that is lost has successors, and they are waited for; where
//! nothing listens at any controller's address, all were stopped, and nobody will let the broker go.

use std::time::Duration;

use ids::Moment;

/// How often it is looked.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// For so long nobody may be there: controllers that are restarted are back by then.
const ABSENCE_MAX: Duration = Duration::from_secs(2);

/// What a look at the addresses of all controllers showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Something listens at one at least, whether it answers or not.
    Somebody,
    /// Nothing listens anywhere.
    Nobody,
}

/// What is known of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Search {
    /// A look that has no result yet.
    is_looking: bool,
    next_at: Option<Moment>,
    nobody_since: Option<Moment>,
}

impl Search {
    /// Whether to look now, for want of a session.
    pub fn is_due(&mut self, now: Moment) -> bool {
        let is_due = !self.is_looking && self.next_at.is_none_or(|next_at| next_at <= now);
        if is_due {
            self.is_looking = true;
            self.next_at = Some(now.after(LOOK_EVERY));
        }
        is_due
    }

    /// When to look next, if there is no session then.
    pub fn next_tick(&self) -> Option<Moment> {
        self.next_at.filter(|_| !self.is_looking)
    }

    /// Takes in what was seen. Returns whether all are gone for good.
    pub fn saw(&mut self, presence: Presence, now: Moment) -> bool {
        self.is_looking = false;
        match presence {
            Presence::Somebody => self.nobody_since = None,
            Presence::Nobody => {
                self.nobody_since.get_or_insert(now);
            }
        }
        self.nobody_since
            .is_some_and(|since| since.after(ABSENCE_MAX) <= now)
    }

    /// One answered a session.
    pub fn found(&mut self) {
        self.nobody_since = None;
    }
}
