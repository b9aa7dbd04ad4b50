//! Commands about rules, quotas and credentials: requests become commands, replies become messages. Must not decide.

use controller_core::command::{
    AclDeletion, AlterClientQuotas, AlterUserScramCredentials, Command, CreateAcls, DeleteAcls,
    QuotaAlteration, QuotaOp, RawAcl, RawQuotaEntity, Reply, ScramUpsertion,
};
use controller_core::refusal::Refusal;
use metadata::access::{Acl, AclFilter, Rate, ScramCredential};
use millrace_proto::v1;

use super::admin::{Admin, out_of_place};
use super::caller::on_behalf_of;

impl Admin {
    pub(super) async fn add_acls(&self, request: v1::CreateAclsRequest) -> v1::CreateAclsReply {
        let command = Command::CreateAcls(CreateAcls {
            acls: request.acls.into_iter().map(given).collect(),
        });
        let answer = self.ask(command, on_behalf_of(request.caller)).await;
        let mut reply = v1::CreateAclsReply {
            visible_at: answer.visible_at.0,
            ..Default::default()
        };
        let result = |refused: Option<Refusal>| v1::AclResult {
            refused: refused.and_then(|refusal| self.refused(&refusal)),
        };
        match answer.result {
            Ok(Reply::AclsCreated(refusals)) => reply.acls = refusals.into_iter().map(result).collect(),
            Ok(other) => reply.refusal = self.refused(&out_of_place(&other)),
            Err(refusal) => reply.refusal = self.refused(&refusal),
        }
        reply
    }

    pub(super) async fn remove_acls(&self, request: v1::DeleteAclsRequest) -> v1::DeleteAclsReply {
        let command = Command::DeleteAcls(DeleteAcls {
            filters: request.filters.into_iter().map(filter).collect(),
        });
        let answer = self.ask(command, on_behalf_of(request.caller)).await;
        let mut reply = v1::DeleteAclsReply {
            visible_at: answer.visible_at.0,
            ..Default::default()
        };
        let result = |deletion: AclDeletion| match deletion {
            Ok(acls) => v1::DeletedAcls {
                refused: None,
                acls: acls.into_iter().map(told).collect(),
            },
            Err(refusal) => v1::DeletedAcls {
                refused: self.refused(&refusal),
                acls: Vec::new(),
            },
        };
        match answer.result {
            Ok(Reply::AclsDeleted(results)) => reply.filters = results.into_iter().map(result).collect(),
            Ok(other) => reply.refusal = self.refused(&out_of_place(&other)),
            Err(refusal) => reply.refusal = self.refused(&refusal),
        }
        reply
    }

    pub(super) async fn alter_quotas(
        &self,
        request: v1::AlterClientQuotasRequest,
    ) -> v1::AlterClientQuotasReply {
        let command = Command::AlterClientQuotas(AlterClientQuotas {
            entries: request.entries.into_iter().map(quota).collect(),
            validate_only: request.validate_only,
        });
        let answer = self.ask(command, on_behalf_of(request.caller)).await;
        let mut reply = v1::AlterClientQuotasReply {
            visible_at: answer.visible_at.0,
            ..Default::default()
        };
        match answer.result {
            Ok(Reply::QuotasAltered(outcomes)) => {
                let told = outcomes.into_iter().map(|outcome| v1::QuotaResult {
                    entity: parts(outcome.entity),
                    refused: outcome.refusal.and_then(|refusal| self.refused(&refusal)),
                });
                reply.entries = told.collect();
            }
            Ok(other) => reply.refusal = self.refused(&out_of_place(&other)),
            Err(refusal) => reply.refusal = self.refused(&refusal),
        }
        reply
    }

    pub(super) async fn alter_credentials(
        &self,
        request: v1::AlterUserScramCredentialsRequest,
    ) -> v1::AlterUserScramCredentialsReply {
        let deletions = request.deletions.into_iter();
        let command = Command::AlterUserScramCredentials(AlterUserScramCredentials {
            deletions: deletions
                .map(|deletion| (deletion.user, number(deletion.mechanism)))
                .collect(),
            upsertions: request.upsertions.into_iter().map(upsertion).collect(),
        });
        let answer = self.ask(command, on_behalf_of(request.caller)).await;
        let mut reply = v1::AlterUserScramCredentialsReply {
            visible_at: answer.visible_at.0,
            ..Default::default()
        };
        match answer.result {
            Ok(Reply::ScramCredentialsAltered(outcomes)) => {
                let told = outcomes.into_iter().map(|outcome| v1::ScramResult {
                    user: outcome.user,
                    refused: outcome.refusal.and_then(|refusal| self.refused(&refusal)),
                });
                reply.users = told.collect();
            }
            Ok(other) => reply.refusal = self.refused(&out_of_place(&other)),
            Err(refusal) => reply.refusal = self.refused(&refusal),
        }
        reply
    }
}

/// Kafka has no numbers beyond a byte: what is beyond it means as little as −1.
fn number(given: i32) -> i8 {
    i8::try_from(given).unwrap_or(-1)
}

fn given(message: v1::Acl) -> RawAcl {
    RawAcl {
        resource_type: number(message.resource_type),
        pattern_type: number(message.pattern_type),
        name: message.name,
        principal: message.principal,
        host: message.host,
        operation: number(message.operation),
        permission: number(message.permission),
    }
}

fn told(acl: Acl) -> v1::Acl {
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

fn filter(message: v1::AclFilter) -> Option<AclFilter> {
    let words = AclFilter::from_numbers(
        number(message.resource_type),
        number(message.pattern_type),
        number(message.operation),
        number(message.permission),
    )?;
    Some(AclFilter {
        name: message.name,
        principal: message.principal,
        host: message.host,
        ..words
    })
}

fn quota(message: v1::QuotaAlteration) -> QuotaAlteration {
    let wish = |operation: v1::QuotaOperation| {
        let wish = match operation.value {
            None => QuotaOp::Remove,
            Some(value) => Rate::new(value).map_or_else(|| QuotaOp::Invalid(value.to_string()), QuotaOp::Set),
        };
        (operation.key, wish)
    };
    let entity = message.entity.into_iter();
    QuotaAlteration {
        entity: entity.map(|part| (part.kind, part.name)).collect(),
        ops: message.operations.into_iter().map(wish).collect(),
    }
}

fn parts(entity: RawQuotaEntity) -> Vec<v1::QuotaEntityPart> {
    let parts = entity.into_iter();
    parts
        .map(|(kind, name)| v1::QuotaEntityPart { kind, name })
        .collect()
}

fn upsertion(message: v1::ScramUpsertion) -> ScramUpsertion {
    ScramUpsertion {
        user: message.user,
        mechanism: number(message.mechanism),
        credential: ScramCredential {
            salt: message.salt,
            stored_key: message.stored_key,
            server_key: message.server_key,
            iterations: message.iterations,
        },
    }
}
