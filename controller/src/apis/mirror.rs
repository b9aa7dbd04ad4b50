//! The admin service's commands for mirrors.

use controller_core::command::{Command, Reply};
use grpc::v1;
use metadata::mirror::MirrorCommand;

use super::admin::AdminService;
use super::caller::client_origin;
use super::refusal::invalid_request;

impl AdminService {
    pub(super) async fn handle_alter_mirror(&self, request: v1::AlterMirrorRequest) -> v1::AlterMirrorReply {
        let mut reply = v1::AlterMirrorReply::default();
        let command = match MirrorCommand::decode(&request.command) {
            Ok(command) => Command::AlterMirror {
                command: Box::new(command),
                entropy: self.entropy(request.caller.as_ref()),
            },
            Err(error) => {
                reply.refusal = Some(invalid_request(error));
                return reply;
            }
        };
        let response = self.execute(command, client_origin(request.caller)).await;
        reply.visible_at = response.visible_at.0;
        match response.result {
            Ok(Reply::MirrorFollowed(failures)) => {
                let describe = |(topic, refusal)| format!("topic {topic}: {refusal}");
                reply.failures = failures.into_iter().map(describe).collect();
            }
            Ok(_) => {}
            Err(refusal) => reply.refusal = self.encode_refusal(&refusal),
        }
        reply
    }
}
