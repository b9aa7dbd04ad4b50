//! Replay of ACL, quota, credential and policy records.

use super::changed_keys::ChangedKeys;
use super::error::ReplayErrorKind;
use crate::image::Image;
use crate::record::Record;

impl Image {
    /// Applies an ACL, quota, credential or policy record.
    pub(super) fn replay_security(
        &mut self,
        record: &Record,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        let security = &mut self.security;
        match record {
            Record::AclAdded(acl) if !security.acls.insert(acl.clone()) => {
                return Err(ReplayErrorKind::AclExists);
            }
            Record::AclRemoved(acl) if !security.acls.remove(acl) => return Err(ReplayErrorKind::UnknownAcl),
            Record::QuotaSet { entity, key, rate } => security.quotas.set(entity.clone(), *key, *rate),
            Record::ScramCredentialSet {
                user,
                mechanism,
                credential,
            } => security.scram.set(user, *mechanism, credential.clone()),
            Record::DelegationTokenSet(id, Some(token)) => {
                drop(security.tokens.insert(id.clone(), token.clone()))
            }
            Record::DelegationTokenSet(id, None) => {
                security.tokens.remove(id);
            }
            Record::PolicySet(name, Some(policy)) => {
                drop(security.policies.insert(name.clone(), policy.clone()))
            }
            Record::PolicySet(name, None) => {
                security.policies.remove(name);
            }
            Record::AccessBegun => security.is_bootstrapped = true,
            _ => {}
        }
        touched.security = true;
        Ok(())
    }
}
