//! Conversions between stored messages and ACLs, quotas and SCRAM credentials.

use super::error::DecodeError;
use super::fields::FieldReader;
use super::messages;
use crate::record::Record;
use crate::security::{
    Acl, EntityKind, EntityName, Operation, PatternType, Permission, QuotaEntity, QuotaKey, Rate,
    ResourceType, ScramCredential, ScramMechanism,
};

pub(super) fn encode_acl(acl: &Acl) -> messages::Acl {
    messages::Acl {
        resource_type: encode_enum(acl.resource_type.number()),
        pattern_type: encode_enum(acl.pattern_type.number()),
        name: acl.name.clone(),
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: encode_enum(acl.operation.number()),
        permission: encode_enum(acl.permission.number()),
    }
}

pub(super) fn decode_acl(fields: FieldReader, it: messages::Acl) -> Result<Acl, DecodeError> {
    let number = |field, number: u32| i8::try_from(number).map_err(|_| fields.invalid(field));
    let resource_type = ResourceType::from_number(number("resource_type", it.resource_type)?);
    let pattern_type = PatternType::from_number(number("pattern_type", it.pattern_type)?);
    let operation = Operation::from_number(number("operation", it.operation)?);
    let permission = Permission::from_number(number("permission", it.permission)?);
    Ok(Acl {
        resource_type: resource_type.ok_or(fields.invalid("resource_type"))?,
        pattern_type: pattern_type.ok_or(fields.invalid("pattern_type"))?,
        name: it.name,
        principal: it.principal,
        host: it.host,
        operation: operation.ok_or(fields.invalid("operation"))?,
        permission: permission.ok_or(fields.invalid("permission"))?,
    })
}

pub(super) fn encode_quota(entity: &QuotaEntity, key: QuotaKey, rate: Option<Rate>) -> messages::QuotaSet {
    let name = |name: &EntityName| {
        let name = match name {
            EntityName::Default => None,
            EntityName::Named(name) => Some(name.clone()),
        };
        messages::EntityName { name }
    };
    let part = |kind| entity.component(kind).map(name);
    messages::QuotaSet {
        user: part(EntityKind::User),
        client: part(EntityKind::Client),
        ip: part(EntityKind::Ip),
        key: key.name().to_owned(),
        rate: rate.map(Rate::get),
    }
}

pub(super) fn decode_quota(fields: FieldReader, it: messages::QuotaSet) -> Result<Record, DecodeError> {
    let name = |name: messages::EntityName| name.name.map_or(EntityName::Default, EntityName::Named);
    let entity = QuotaEntity::from_parts(it.user.map(name), it.client.map(name), it.ip.map(name));
    let rate = |rate| Rate::new(rate).ok_or(fields.invalid("rate"));
    Ok(Record::QuotaSet {
        entity: entity.ok_or(fields.invalid("entity"))?,
        key: QuotaKey::from_name(&it.key).ok_or(fields.invalid("key"))?,
        rate: it.rate.map(rate).transpose()?,
    })
}

pub(super) fn encode_credential(
    user: &str,
    mechanism: ScramMechanism,
    credential: Option<&ScramCredential>,
) -> messages::ScramCredentialSet {
    messages::ScramCredentialSet {
        user: user.to_owned(),
        mechanism: encode_enum(mechanism.number()),
        credential: credential.map(|credential| messages::ScramCredential {
            salt: credential.salt.clone(),
            stored_key: credential.stored_key.clone(),
            server_key: credential.server_key.clone(),
            iterations: credential.iterations,
        }),
    }
}

pub(super) fn decode_credential(
    fields: FieldReader,
    it: messages::ScramCredentialSet,
) -> Result<Record, DecodeError> {
    let mechanism = i8::try_from(it.mechanism)
        .ok()
        .and_then(ScramMechanism::from_number);
    Ok(Record::ScramCredentialSet {
        user: it.user,
        mechanism: mechanism.ok_or(fields.invalid("mechanism"))?,
        credential: it.credential.map(|credential| ScramCredential {
            salt: credential.salt,
            stored_key: credential.stored_key,
            server_key: credential.server_key,
            iterations: credential.iterations,
        }),
    })
}

/// All enum numbers are positive.
fn encode_enum(number: i8) -> u32 {
    u32::from(number.unsigned_abs())
}
