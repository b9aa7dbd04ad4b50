//! Faults whose time and target a test chooses, for a situation that random faults rarely reach.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::fault_kind::FaultKind;
use crate::rng::Rng;

/// The ID of the first broker. The others follow it.
pub const FIRST_BROKER_ID: u8 = 101;

/// One fault of `--script`, as in `crash@3000+500/101`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScriptedFault {
    pub kind: FaultKind,
    pub at: Duration,
    pub duration: Duration,
    target: Target,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Any,
    Controller,
    /// The position among the brokers, which wraps around.
    Broker(u8),
}

impl ScriptedFault {
    /// Returns randomness from which `World::pick_node` and `World::pick_broker` choose the target.
    pub(super) fn draw_entropy(&self, rng: &mut Rng, brokers: u64) -> u64 {
        loop {
            let entropy = rng.next_u64();
            let picks_controller = entropy.is_multiple_of(3);
            let picks_target = match self.target {
                Target::Any => true,
                Target::Controller => picks_controller,
                Target::Broker(index) => {
                    !picks_controller && (entropy >> 8) % brokers == u64::from(index) % brokers
                }
            };
            if picks_target {
                return entropy;
            }
        }
    }
}

impl FromStr for ScriptedFault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid =
            || format!("{text} is no fault: crash@3000+500/101 kills broker 101 after 3 s, for 500 ms");
        let millis = |number: &str| number.parse().map(Duration::from_millis).map_err(|_| invalid());
        let (fault, target) = match text.split_once('/') {
            None => (text, Target::Any),
            Some((fault, "controller")) => (fault, Target::Controller),
            Some((fault, id)) => {
                let id: u8 = id.parse().map_err(|_| invalid())?;
                let index = id.checked_sub(FIRST_BROKER_ID).ok_or_else(invalid)?;
                (fault, Target::Broker(index))
            }
        };
        let (kind, times) = fault.split_once('@').ok_or_else(invalid)?;
        let (at, duration) = times.split_once('+').ok_or_else(invalid)?;
        let kind: FaultKind = kind.parse()?;
        if kind == FaultKind::LongOutage {
            return Err("a script has no long-outage; give another fault a long duration".to_owned());
        }
        Ok(Self {
            kind,
            at: millis(at)?,
            duration: millis(duration)?,
            target,
        })
    }
}

impl fmt::Display for ScriptedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}@{}+{}",
            self.kind.name(),
            self.at.as_millis(),
            self.duration.as_millis()
        )?;
        match self.target {
            Target::Any => Ok(()),
            Target::Controller => write!(f, "/controller"),
            Target::Broker(index) => write!(f, "/{}", FIRST_BROKER_ID + index),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_printed_as_it_was_written() {
        for text in ["crash@3000+500/102", "pause@1+2/controller", "rollback@4000+0"] {
            assert_eq!(text.parse::<ScriptedFault>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn an_invalid_fault_is_rejected() {
        for text in [
            "crash",
            "crash@1",
            "crash@1+x",
            "crash@1+2/7",
            "fire@1+2",
            "long-outage@1+2",
        ] {
            assert!(text.parse::<ScriptedFault>().is_err(), "{text}");
        }
    }
}
