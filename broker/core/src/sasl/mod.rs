//! Logging in on a connection (S-1 to S-5): which frame may come when, and how long a login holds.
//!
//! ```text
//!  Opening ─► ApiVersions, once ─► SaslHandshake ─► Tokens ─► in
//!                                       ▲                      │ a later SaslHandshake, where logins end
//!                                       └──────────────────────┘
//! ```
//! Must not know the numbers of APIs or errors, what a token says, or a password.

mod session;
#[cfg(test)]
mod tests;

use metadata::config::SaslMechanism;

pub use self::session::{MIN_REAUTH_INTERVAL, SaslSession, SessionDecision, session_lifetime};

/// How tokens travel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslFraming {
    /// As requests: after a SaslHandshake of version 1 or later.
    Requests,
    /// As they are, with nothing but their length before them: after version 0 (S-2).
    Raw,
}

/// What a frame is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// A question for what is served.
    ApiVersions,
    /// A wish to log in.
    Handshake {
        /// By which mechanism; `None` is one that is not enabled.
        mechanism: Option<SaslMechanism>,
        /// How the tokens will come.
        framing: SaslFraming,
    },
    /// A token.
    Token,
    /// Any other request.
    Other,
}

/// What must be done with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslAction {
    /// Say what is served; then [`SaslServerState::on_api_versions_sent`] if that was possible.
    SendApiVersions,
    /// Welcome the mechanism, and wait for its first token.
    AcceptMechanism(SaslMechanism),
    /// Say which mechanisms there are, and close.
    UnsupportedMechanism,
    /// Hand the token to the mechanism.
    EvaluateToken,
    /// Say that whoever logs in again does it as before, and close.
    MechanismMismatch {
        /// By which he did.
        previous: SaslMechanism,
    },
    /// Say that it is not its time, and close.
    IllegalState,
    /// Close without a word.
    Close,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SaslStage {
    Handshake {
        api_versions_sent: bool,
    },
    Authenticate {
        framing: SaslFraming,
        mechanism_changed: bool,
    },
    Closed,
}

/// One login, until somebody is in or turned away.
#[derive(Clone, Debug)]
#[doc(alias = "SaslServerAuthenticator")]
pub struct SaslServerState {
    stage: SaslStage,
    /// By which mechanism he is in already.
    previous_mechanism: Option<SaslMechanism>,
}

impl SaslServerState {
    /// Of somebody who has just come.
    #[must_use]
    pub fn initial() -> SaslServerState {
        SaslServerState {
            stage: SaslStage::Handshake {
                api_versions_sent: false,
            },
            previous_mechanism: None,
        }
    }

    /// Of somebody who is in, and stays so if it succeeds. He begins with a handshake: he knows what is served.
    #[must_use]
    pub fn for_reauthentication(previous: SaslMechanism) -> SaslServerState {
        SaslServerState {
            stage: SaslStage::Handshake {
                api_versions_sent: true,
            },
            previous_mechanism: Some(previous),
        }
    }

    /// How the next frame is to be read.
    #[must_use]
    pub fn framing(&self) -> SaslFraming {
        match self.stage {
            SaslStage::Authenticate { framing, .. } => framing,
            SaslStage::Handshake { .. } | SaslStage::Closed => SaslFraming::Requests,
        }
    }

    /// The question for what is served had its answer: it is not asked twice. One that was refused may be asked anew.
    pub fn on_api_versions_sent(&mut self) {
        if let SaslStage::Handshake { api_versions_sent } = &mut self.stage {
            *api_versions_sent = true;
        }
    }

    /// Takes in the next frame.
    #[must_use]
    pub fn on_frame(&mut self, frame: FrameKind) -> SaslAction {
        let action = self.action_for(frame);
        match (action, frame) {
            (SaslAction::AcceptMechanism(mechanism), FrameKind::Handshake { framing, .. }) => {
                // He hears of it with the first token: only its answer has a place for words.
                let mechanism_changed = self
                    .previous_mechanism
                    .is_some_and(|previous| previous != mechanism);
                self.stage = SaslStage::Authenticate {
                    framing,
                    mechanism_changed,
                };
            }
            (SaslAction::SendApiVersions | SaslAction::EvaluateToken, _) => {}
            _ => self.stage = SaslStage::Closed,
        }
        action
    }

    fn action_for(&self, frame: FrameKind) -> SaslAction {
        match (self.stage, frame) {
            (SaslStage::Closed, _) => SaslAction::Close,
            (
                SaslStage::Handshake {
                    api_versions_sent: false,
                },
                FrameKind::ApiVersions,
            ) => SaslAction::SendApiVersions,
            (
                SaslStage::Handshake {
                    api_versions_sent: true,
                },
                FrameKind::ApiVersions,
            ) => SaslAction::Close,
            (SaslStage::Handshake { .. }, FrameKind::Handshake { mechanism, .. }) => {
                mechanism.map_or(SaslAction::UnsupportedMechanism, SaslAction::AcceptMechanism)
            }
            (
                SaslStage::Authenticate {
                    mechanism_changed, ..
                },
                FrameKind::Token,
            ) => match self.previous_mechanism.filter(|_| mechanism_changed) {
                Some(previous) => SaslAction::MechanismMismatch { previous },
                None => SaslAction::EvaluateToken,
            },
            (SaslStage::Handshake { .. }, FrameKind::Token | FrameKind::Other)
            | (
                SaslStage::Authenticate { .. },
                FrameKind::ApiVersions | FrameKind::Handshake { .. } | FrameKind::Other,
            ) => SaslAction::IllegalState,
        }
    }
}
