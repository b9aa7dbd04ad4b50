//! The order of a login by tables, and what holds whatever comes.

use std::time::Duration;

use metadata::access::ScramMechanism;
use metadata::config::SaslMechanism::{self, Plain, Scram};
use proptest::prelude::*;

use super::*;
use ids::Moment;

const SCRAM: SaslMechanism = Scram(ScramMechanism::Sha256);

fn handshake(mechanism: SaslMechanism) -> Heard {
    Heard::Handshake {
        mechanism: Some(mechanism),
        framing: Framing::Requests,
    }
}

const UNKNOWN: Heard = Heard::Handshake {
    mechanism: None,
    framing: Framing::Requests,
};

/// What each of these frames leads to; every question for what is served is answered.
fn steps(mut login: Login, frames: &[Heard]) -> Vec<Step> {
    let step = |heard: &Heard| {
        let step = login.hear(*heard);
        if step == Step::TellVersions {
            login.versions_told();
        }
        step
    };
    frames.iter().map(step).collect()
}

#[test]
fn a_first_login_goes_by_this_table() {
    use Heard::{Other, Token, Versions};
    let plain = handshake(Plain);
    let table: &[(&[Heard], &[Step])] = &[
        (&[plain, Token], &[Step::Begin(Plain), Step::Judge]),
        (
            &[Versions, plain, Token, Token],
            &[Step::TellVersions, Step::Begin(Plain), Step::Judge, Step::Judge],
        ),
        (&[Versions, Versions], &[Step::TellVersions, Step::Close]),
        (&[Versions, Other], &[Step::TellVersions, Step::OutOfTurn]),
        (&[Other, plain], &[Step::OutOfTurn, Step::Close]),
        (&[Token], &[Step::OutOfTurn]),
        (&[UNKNOWN, plain], &[Step::NoSuchMechanism, Step::Close]),
        (&[plain, Versions], &[Step::Begin(Plain), Step::OutOfTurn]),
        (&[plain, plain], &[Step::Begin(Plain), Step::OutOfTurn]),
        (&[plain, Other], &[Step::Begin(Plain), Step::OutOfTurn]),
    ];
    for (frames, expected) in table {
        assert_eq!(steps(Login::first(), frames), *expected, "{frames:?}");
    }
}

#[test]
fn a_question_for_versions_that_was_refused_may_be_asked_anew() {
    let mut login = Login::first();
    assert_eq!(login.hear(Heard::Versions), Step::TellVersions);
    assert_eq!(login.hear(Heard::Versions), Step::TellVersions);
    login.versions_told();
    assert_eq!(login.hear(Heard::Versions), Step::Close);
}

#[test]
fn whoever_logs_in_again_keeps_his_mechanism() {
    let again = |frames: &[Heard]| steps(Login::again(SCRAM), frames);
    assert_eq!(
        again(&[handshake(SCRAM), Heard::Token]),
        [Step::Begin(SCRAM), Step::Judge]
    );
    assert_eq!(
        again(&[handshake(Plain), Heard::Token]),
        [Step::Begin(Plain), Step::OtherMechanism { before: SCRAM }]
    );
    assert_eq!(again(&[UNKNOWN]), [Step::NoSuchMechanism]);
}

#[test]
fn only_tokens_after_an_old_handshake_are_raw() {
    let mut login = Login::first();
    assert_eq!(login.framing(), Framing::Requests);
    let old = Heard::Handshake {
        mechanism: Some(Plain),
        framing: Framing::Raw,
    };
    assert_eq!(login.hear(old), Step::Begin(Plain));
    assert_eq!(login.framing(), Framing::Raw);
}

#[test]
fn a_login_holds_until_the_earlier_of_both_ends() {
    let seconds = |count| Some(Duration::from_secs(count));
    assert_eq!(lifetime(None, None), None);
    assert_eq!(lifetime(None, seconds(0)), None, "0 is off");
    assert_eq!(lifetime(None, seconds(5)), seconds(5));
    assert_eq!(lifetime(seconds(7), None), seconds(7));
    assert_eq!(lifetime(seconds(7), seconds(5)), seconds(5));
    assert_eq!(lifetime(seconds(3), seconds(5)), seconds(3));
    assert_eq!(
        lifetime(seconds(0), seconds(5)),
        seconds(0),
        "the token has ended"
    );
}

#[test]
fn a_request_is_admitted_by_this_table() {
    use Admission::{Expired, LogInAgain, Serve};
    let at = |ms| Moment::from_start(Duration::from_millis(ms));
    let standing = |ends: Option<u64>, again_at: Option<u64>| Standing {
        mechanism: Plain,
        ends: ends.map(at),
        again_at: again_at.map(at),
    };
    for (ends, again_at, is_handshake, now, expected) in [
        (None, None, false, 9_999, Serve),
        (None, None, true, 9_999, Serve),
        (Some(3_000), None, false, 3_000, Serve),
        (Some(3_000), None, false, 3_001, Expired),
        (Some(3_000), None, true, 10, LogInAgain),
        (Some(3_000), None, true, 9_000, LogInAgain),
        (Some(3_000), Some(2_000), true, 2_999, Serve),
        (Some(3_000), Some(2_000), true, 3_000, LogInAgain),
        (Some(2_500), Some(2_000), true, 2_999, Expired),
    ] {
        let standing = standing(ends, again_at);
        assert_eq!(
            standing.admit(is_handshake, at(now)),
            expected,
            "{standing:?} at {now}"
        );
    }
}

fn any_mechanism() -> impl Strategy<Value = SaslMechanism> {
    prop::sample::select(SaslMechanism::ALL.to_vec())
}

fn any_frame() -> impl Strategy<Value = Heard> {
    let framing = prop::sample::select(vec![Framing::Raw, Framing::Requests]);
    prop_oneof![
        Just(Heard::Versions),
        Just(Heard::Token),
        Just(Heard::Other),
        (prop::option::of(any_mechanism()), framing)
            .prop_map(|(mechanism, framing)| Heard::Handshake { mechanism, framing }),
    ]
}

proptest! {
    /// A token is judged only by the mechanism that was welcomed last, which for whoever is in already is his own; and what
    /// closes the connection closes it for good.
    #[test]
    fn no_token_is_judged_that_was_not_asked_for(
        frames in prop::collection::vec(any_frame(), 0..12),
        before in prop::option::of(any_mechanism()),
    ) {
        let login = before.map_or_else(Login::first, Login::again);
        let (mut welcomed, mut is_over, mut told) = (None, false, 0);
        for (heard, step) in frames.iter().zip(steps(login, &frames)) {
            if is_over {
                prop_assert_eq!(step, Step::Close);
                continue;
            }
            match step {
                Step::TellVersions => told += 1,
                Step::Begin(mechanism) => {
                    prop_assert!(welcomed.is_none());
                    welcomed = Some(mechanism);
                }
                Step::Judge => {
                    prop_assert_eq!(*heard, Heard::Token);
                    prop_assert!(welcomed.is_some());
                    prop_assert!(before.is_none() || before == welcomed);
                }
                _ => is_over = true,
            }
        }
        prop_assert!(told <= u32::from(before.is_none()));
    }
}
