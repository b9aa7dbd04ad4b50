//! Reports the security settings that all nodes must share, for `millrace status`.

use config::{NodeConfig, Role, Secret, keys};
use grpc::v1;

/// No token has this ID, so its HMAC is nobody's password.
const CHECKSUM_ID: &str = "checksum of the secret";

/// Returns the report of a node.
pub fn settings_report(config: &NodeConfig) -> v1::SecuritySettings {
    let audit_log = if config.get(keys::AUDIT_LOG_FILE).is_some() {
        "file"
    } else if config.get(keys::AUDIT_LOG_TOPIC_ENABLE) {
        "topic"
    } else {
        "off"
    };
    let checksum = |secret: String| {
        let hmac = sasl::token_hmac(&Secret::new(secret), CHECKSUM_ID);
        u32::from(u16::from_be_bytes([hmac[0], hmac[1]]))
    };
    v1::SecuritySettings {
        audit_log: audit_log.to_owned(),
        uses_controller_tls: config::uses_controller_tls(config),
        accepts_both_protocols: config.role() == Role::Controller
            && config
                .get(keys::CONTROLLER_LISTENER_ADDITIONAL_PROTOCOL)
                .is_some(),
        token_secret_checksum: config.get(keys::DELEGATION_TOKEN_SECRET_KEY).map(checksum),
    }
}
