//! Table-driven tests and property tests of the SASL state machine.

use std::time::Duration;

use config::SaslMechanism::{self, Plain, Scram};
use ids::Moment;
use metadata::security::ScramMechanism;
use proptest::prelude::*;

use super::*;

const SCRAM: SaslMechanism = Scram(ScramMechanism::Sha256);

fn handshake(mechanism: SaslMechanism) -> FrameKind {
    FrameKind::Handshake {
        mechanism: Some(mechanism),
        framing: SaslFraming::Requests,
    }
}

const UNKNOWN: FrameKind = FrameKind::Handshake {
    mechanism: None,
    framing: SaslFraming::Requests,
};

/// Returns the action for each frame, assuming that every ApiVersions request succeeds.
fn actions(mut sasl: SaslServerState, frames: &[FrameKind]) -> Vec<SaslAction> {
    let action = |frame: &FrameKind| {
        let action = sasl.on_frame(*frame);
        if action == SaslAction::SendApiVersions {
            sasl.on_api_versions_sent();
        }
        action
    };
    frames.iter().map(action).collect()
}

#[test]
fn initial_authentication_accepts_only_the_expected_frame_order() {
    use FrameKind::{ApiVersions, Other, Token};
    let plain = handshake(Plain);
    let table: &[(&[FrameKind], &[SaslAction])] = &[
        (
            &[plain, Token],
            &[SaslAction::AcceptMechanism(Plain), SaslAction::EvaluateToken],
        ),
        (
            &[ApiVersions, plain, Token, Token],
            &[
                SaslAction::SendApiVersions,
                SaslAction::AcceptMechanism(Plain),
                SaslAction::EvaluateToken,
                SaslAction::EvaluateToken,
            ],
        ),
        (
            &[ApiVersions, ApiVersions],
            &[SaslAction::SendApiVersions, SaslAction::Close],
        ),
        (
            &[ApiVersions, Other],
            &[SaslAction::SendApiVersions, SaslAction::IllegalState],
        ),
        (&[Other, plain], &[SaslAction::IllegalState, SaslAction::Close]),
        (&[Token], &[SaslAction::IllegalState]),
        (
            &[UNKNOWN, plain],
            &[SaslAction::UnsupportedMechanism, SaslAction::Close],
        ),
        (
            &[plain, ApiVersions],
            &[SaslAction::AcceptMechanism(Plain), SaslAction::IllegalState],
        ),
        (
            &[plain, plain],
            &[SaslAction::AcceptMechanism(Plain), SaslAction::IllegalState],
        ),
        (
            &[plain, Other],
            &[SaslAction::AcceptMechanism(Plain), SaslAction::IllegalState],
        ),
    ];
    for (frames, expected) in table {
        assert_eq!(
            actions(SaslServerState::initial(), frames),
            *expected,
            "{frames:?}"
        );
    }
}

#[test]
fn a_rejected_api_versions_request_can_be_retried() {
    let mut sasl = SaslServerState::initial();
    assert_eq!(sasl.on_frame(FrameKind::ApiVersions), SaslAction::SendApiVersions);
    assert_eq!(sasl.on_frame(FrameKind::ApiVersions), SaslAction::SendApiVersions);
    sasl.on_api_versions_sent();
    assert_eq!(sasl.on_frame(FrameKind::ApiVersions), SaslAction::Close);
}

#[test]
fn reauthentication_must_use_the_same_mechanism() {
    let again = |frames: &[FrameKind]| actions(SaslServerState::for_reauthentication(SCRAM), frames);
    assert_eq!(
        again(&[handshake(SCRAM), FrameKind::Token]),
        [SaslAction::AcceptMechanism(SCRAM), SaslAction::EvaluateToken]
    );
    assert_eq!(
        again(&[handshake(Plain), FrameKind::Token]),
        [
            SaslAction::AcceptMechanism(Plain),
            SaslAction::MechanismMismatch { previous: SCRAM }
        ]
    );
    assert_eq!(again(&[UNKNOWN]), [SaslAction::UnsupportedMechanism]);
}

#[test]
fn only_tokens_after_a_v0_handshake_are_raw() {
    let mut sasl = SaslServerState::initial();
    assert_eq!(sasl.framing(), SaslFraming::Requests);
    let old = FrameKind::Handshake {
        mechanism: Some(Plain),
        framing: SaslFraming::Raw,
    };
    assert_eq!(sasl.on_frame(old), SaslAction::AcceptMechanism(Plain));
    assert_eq!(sasl.framing(), SaslFraming::Raw);
}

#[test]
fn session_lifetime_is_the_shorter_of_token_and_configured_lifetime() {
    let seconds = |count| Some(Duration::from_secs(count));
    assert_eq!(session_lifetime(None, None), None);
    assert_eq!(session_lifetime(None, seconds(0)), None, "0 is off");
    assert_eq!(session_lifetime(None, seconds(5)), seconds(5));
    assert_eq!(session_lifetime(seconds(7), None), seconds(7));
    assert_eq!(session_lifetime(seconds(7), seconds(5)), seconds(5));
    assert_eq!(session_lifetime(seconds(3), seconds(5)), seconds(3));
    assert_eq!(
        session_lifetime(seconds(0), seconds(5)),
        seconds(0),
        "the token has ended"
    );
}

#[test]
fn check_request_serves_expires_or_reauthenticates() {
    use SessionDecision::{Expired, Reauthenticate, Serve};
    let at = |ms| Moment::from_start(Duration::from_millis(ms));
    let session = |expires_at: Option<u64>, last_reauth_at: Option<u64>| SaslSession {
        mechanism: Plain,
        expires_at: expires_at.map(at),
        last_reauth_at: last_reauth_at.map(at),
    };
    for (expires_at, last_reauth_at, is_handshake, now, expected) in [
        (None, None, false, 9_999, Serve),
        (None, None, true, 9_999, Serve),
        (Some(3_000), None, false, 3_000, Serve),
        (Some(3_000), None, false, 3_001, Expired),
        (Some(3_000), None, true, 10, Reauthenticate),
        (Some(3_000), None, true, 9_000, Reauthenticate),
        (Some(3_000), Some(2_000), true, 2_999, Serve),
        (Some(3_000), Some(2_000), true, 3_000, Reauthenticate),
        (Some(2_500), Some(2_000), true, 2_999, Expired),
    ] {
        let session = session(expires_at, last_reauth_at);
        assert_eq!(
            session.check_request(is_handshake, at(now)),
            expected,
            "{session:?} at {now}"
        );
    }
}

fn any_mechanism() -> impl Strategy<Value = SaslMechanism> {
    prop::sample::select(SaslMechanism::ALL.to_vec())
}

fn any_frame() -> impl Strategy<Value = FrameKind> {
    let framing = prop::sample::select(vec![SaslFraming::Raw, SaslFraming::Requests]);
    prop_oneof![
        Just(FrameKind::ApiVersions),
        Just(FrameKind::Token),
        Just(FrameKind::Other),
        (prop::option::of(any_mechanism()), framing)
            .prop_map(|(mechanism, framing)| FrameKind::Handshake { mechanism, framing }),
    ]
}

proptest! {
    /// A token is evaluated only by the last accepted mechanism, which on re-authentication is the original one. A
    /// closed connection stays closed.
    #[test]
    fn a_token_is_evaluated_only_after_its_mechanism_is_accepted(
        frames in prop::collection::vec(any_frame(), 0..12),
        previous in prop::option::of(any_mechanism()),
    ) {
        let sasl = previous.map_or_else(SaslServerState::initial, SaslServerState::for_reauthentication);
        let (mut accepted, mut is_closed, mut versions_sent) = (None, false, 0);
        for (frame, action) in frames.iter().zip(actions(sasl, &frames)) {
            if is_closed {
                prop_assert_eq!(action, SaslAction::Close);
                continue;
            }
            match action {
                SaslAction::SendApiVersions => versions_sent += 1,
                SaslAction::AcceptMechanism(mechanism) => {
                    prop_assert!(accepted.is_none());
                    accepted = Some(mechanism);
                }
                SaslAction::EvaluateToken => {
                    prop_assert_eq!(*frame, FrameKind::Token);
                    prop_assert!(accepted.is_some());
                    prop_assert!(previous.is_none() || previous == accepted);
                }
                _ => is_closed = true,
            }
        }
        prop_assert!(versions_sent <= u32::from(previous.is_none()));
    }
}
