//! The SASL state machine of a connection (S-1 to S-5): which frames are valid when, and how long a session lasts.
//!
//! ```text
//!  connected ─► ApiVersions, once ─► SaslHandshake ─► Tokens ─► authenticated
//!                                         ▲                      │ a later SaslHandshake, if sessions expire
//!                                         └──────────────────────┘
//! ```
//! This module must not know API keys, error codes, the contents of tokens, or passwords.

mod session;
#[cfg(test)]
mod tests;

use config::SaslMechanism;

pub use self::session::{SaslSession, SessionDecision, session_lifetime};

/// The framing of SASL tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslFraming {
    /// Tokens are sent in requests. Used after SaslHandshake version 1 or later.
    Requests,
    /// Tokens have only a length prefix. Used after SaslHandshake version 0 (S-2).
    Raw,
}

/// The type of a frame during authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    ApiVersions,
    Handshake {
        /// `None` if the requested mechanism is not enabled.
        mechanism: Option<SaslMechanism>,
        framing: SaslFraming,
    },
    Token,
    /// Any other request.
    Other,
}

/// The action to take for a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslAction {
    /// Respond to ApiVersions, and call [`SaslServerState::on_api_versions_sent`] if the request was valid.
    SendApiVersions,
    /// Accept the mechanism, and wait for its first token.
    AcceptMechanism(SaslMechanism),
    /// Respond with the enabled mechanisms, and close the connection.
    UnsupportedMechanism,
    /// Pass the token to the mechanism.
    EvaluateToken,
    /// Respond that re-authentication must use the original mechanism, and close the connection.
    MechanismMismatch { previous: SaslMechanism },
    /// Respond that the request is not valid in this state, and close the connection.
    IllegalState,
    /// Close the connection without a response.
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

/// The state of one authentication attempt, until it succeeds or fails.
#[derive(Clone, Debug)]
#[doc(alias = "SaslServerAuthenticator")]
pub struct SaslServerState {
    stage: SaslStage,
    /// The original mechanism, during re-authentication.
    previous_mechanism: Option<SaslMechanism>,
}

impl SaslServerState {
    /// Returns the state for a new connection.
    #[must_use]
    pub fn initial() -> SaslServerState {
        SaslServerState {
            stage: SaslStage::Handshake {
                api_versions_sent: false,
            },
            previous_mechanism: None,
        }
    }

    /// Returns the state for re-authentication. The client starts with a handshake, because it already knows the API
    /// versions.
    #[must_use]
    pub fn for_reauthentication(previous: SaslMechanism) -> SaslServerState {
        SaslServerState {
            stage: SaslStage::Handshake {
                api_versions_sent: true,
            },
            previous_mechanism: Some(previous),
        }
    }

    /// Returns the framing of the next frame.
    #[must_use]
    pub fn framing(&self) -> SaslFraming {
        match self.stage {
            SaslStage::Authenticate { framing, .. } => framing,
            SaslStage::Handshake { .. } | SaslStage::Closed => SaslFraming::Requests,
        }
    }

    /// Records a successful ApiVersions response, after which ApiVersions is not allowed again. A rejected request may
    /// be retried.
    pub fn on_api_versions_sent(&mut self) {
        if let SaslStage::Handshake { api_versions_sent } = &mut self.stage {
            *api_versions_sent = true;
        }
    }

    /// Handles the next frame.
    #[must_use]
    pub fn on_frame(&mut self, frame: FrameKind) -> SaslAction {
        let action = self.action_for(frame);
        match (action, frame) {
            (SaslAction::AcceptMechanism(mechanism), FrameKind::Handshake { framing, .. }) => {
                // A mismatch is reported with the first token, because only that response has an error message field.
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
            ) => match self.previous_mechanism {
                Some(previous) if mechanism_changed => SaslAction::MechanismMismatch { previous },
                _ => SaslAction::EvaluateToken,
            },
            (SaslStage::Handshake { .. }, FrameKind::Token | FrameKind::Other)
            | (
                SaslStage::Authenticate { .. },
                FrameKind::ApiVersions | FrameKind::Handshake { .. } | FrameKind::Other,
            ) => SaslAction::IllegalState,
        }
    }
}
