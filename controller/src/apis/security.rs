//! Converts ACL, quota and credential requests to commands, and their replies to messages. This module must not decide.

use controller_core::command::{
    AclDeletion, AlterClientQuotas, AlterUserScramCredentials, Command, CreateAcls, DeleteAcls,
    QuotaAlteration, QuotaOp, RawAcl, RawQuotaEntity, Reply, ScramUpsertion,
};
use controller_core::refusal::Refusal;
use grpc::v1;
use metadata::security::{Acl, AclFilter, Rate, ScramCredential};

use super::admin::AdminService;
use super::caller::client_origin;

impl AdminService {
    pub(super) async fn handle_create_acls(&self, request: v1::CreateAclsRequest) -> v1::CreateAclsReply {
        let command = Command::CreateAcls(CreateAcls {
            acls: request.acls.into_iter().map(decode_acl).collect(),
        });
        let response = self.execute(command, client_origin(request.caller)).await;
        let mut reply = v1::CreateAclsReply {
            visible_at: response.visible_at.0,
            ..Default::default()
        };
        let result = |refusal: Option<Refusal>| v1::AclResult {
            refused: refusal.and_then(|refusal| self.encode_refusal(&refusal)),
        };
        match response.result {
            Ok(Reply::AclsCreated(refusals)) => reply.acls = refusals.into_iter().map(result).collect(),
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }

    pub(super) async fn handle_delete_acls(&self, request: v1::DeleteAclsRequest) -> v1::DeleteAclsReply {
        let command = Command::DeleteAcls(DeleteAcls {
            filters: request.filters.into_iter().map(decode_acl_filter).collect(),
        });
        let response = self.execute(command, client_origin(request.caller)).await;
        let mut reply = v1::DeleteAclsReply {
            visible_at: response.visible_at.0,
            ..Default::default()
        };
        let result = |deletion: AclDeletion| match deletion {
            Ok(acls) => v1::DeletedAcls {
                refused: None,
                acls: acls.into_iter().map(encode_acl).collect(),
            },
            Err(refusal) => v1::DeletedAcls {
                refused: self.encode_refusal(&refusal),
                acls: Vec::new(),
            },
        };
        match response.result {
            Ok(Reply::AclsDeleted(results)) => reply.filters = results.into_iter().map(result).collect(),
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }

    pub(super) async fn handle_alter_client_quotas(
        &self,
        request: v1::AlterClientQuotasRequest,
    ) -> v1::AlterClientQuotasReply {
        let command = Command::AlterClientQuotas(AlterClientQuotas {
            entries: request.entries.into_iter().map(decode_quota_alteration).collect(),
            validate_only: request.validate_only,
        });
        let result = self.execute(command, client_origin(request.caller)).await;
        let mut reply = v1::AlterClientQuotasReply {
            visible_at: result.visible_at.0,
            ..Default::default()
        };
        match result.result {
            Ok(Reply::QuotasAltered(outcomes)) => {
                let encoded = outcomes.into_iter().map(|outcome| v1::QuotaResult {
                    entity: encode_entity(outcome.entity),
                    refused: outcome.refusal.and_then(|refusal| self.encode_refusal(&refusal)),
                });
                reply.entries = encoded.collect();
            }
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }

    pub(super) async fn handle_alter_scram_credentials(
        &self,
        request: v1::AlterUserScramCredentialsRequest,
    ) -> v1::AlterUserScramCredentialsReply {
        let deletions = request.deletions.into_iter();
        let command = Command::AlterUserScramCredentials(AlterUserScramCredentials {
            deletions: deletions
                .map(|deletion| (deletion.user, to_code(deletion.mechanism)))
                .collect(),
            upsertions: request.upsertions.into_iter().map(decode_upsertion).collect(),
        });
        let result = self.execute(command, client_origin(request.caller)).await;
        let mut reply = v1::AlterUserScramCredentialsReply {
            visible_at: result.visible_at.0,
            ..Default::default()
        };
        match result.result {
            Ok(Reply::ScramCredentialsAltered(outcomes)) => {
                let encoded = outcomes.into_iter().map(|outcome| v1::ScramResult {
                    user: outcome.user,
                    refused: outcome.refusal.and_then(|refusal| self.encode_refusal(&refusal)),
                });
                reply.users = encoded.collect();
            }
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }
}

/// Converts a Kafka code to a byte. A value out of range becomes −1, which is unknown too.
fn to_code(given: i32) -> i8 {
    i8::try_from(given).unwrap_or(-1)
}

fn decode_acl(message: v1::Acl) -> RawAcl {
    RawAcl {
        resource_type: to_code(message.resource_type),
        pattern_type: to_code(message.pattern_type),
        name: message.name,
        principal: message.principal,
        host: message.host,
        operation: to_code(message.operation),
        permission: to_code(message.permission),
    }
}

fn encode_acl(acl: Acl) -> v1::Acl {
    v1::Acl {
        resource_type: acl.resource_type.number().into(),
        pattern_type: acl.pattern_type.number().into(),
        name: acl.name,
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation.number().into(),
        permission: acl.permission.number().into(),
    }
}

fn decode_acl_filter(message: v1::AclFilter) -> Option<AclFilter> {
    let codes = AclFilter::from_numbers(
        to_code(message.resource_type),
        to_code(message.pattern_type),
        to_code(message.operation),
        to_code(message.permission),
    )?;
    Some(AclFilter {
        name: message.name,
        principal: message.principal,
        host: message.host,
        ..codes
    })
}

fn decode_quota_alteration(message: v1::QuotaAlteration) -> QuotaAlteration {
    let op = |operation: v1::QuotaOperation| {
        let op = match operation.value {
            None => QuotaOp::Remove,
            Some(value) => Rate::new(value).map_or_else(|| QuotaOp::Invalid(value.to_string()), QuotaOp::Set),
        };
        (operation.key, op)
    };
    let entity = message.entity.into_iter();
    QuotaAlteration {
        entity: entity.map(|part| (part.kind, part.name)).collect(),
        ops: message.operations.into_iter().map(op).collect(),
    }
}

fn encode_entity(entity: RawQuotaEntity) -> Vec<v1::QuotaEntityPart> {
    let parts = entity.into_iter();
    parts
        .map(|(kind, name)| v1::QuotaEntityPart { kind, name })
        .collect()
}

fn decode_upsertion(message: v1::ScramUpsertion) -> ScramUpsertion {
    ScramUpsertion {
        user: message.user,
        mechanism: to_code(message.mechanism),
        credential: ScramCredential {
            salt: message.salt,
            stored_key: message.stored_key,
            server_key: message.server_key,
            iterations: message.iterations,
        },
    }
}
