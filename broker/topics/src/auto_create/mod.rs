//! Has the controller auto-create topics that clients request and that do not exist (A-24, R2.60).
//!
//! This module must not make a client wait for the creation.

mod attempts;
mod results;

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_controller_client::forwarding;
use broker_state::Node;
use coordinator_core::CoordinatorType;
use futures::future::BoxFuture;
use grpc::v1;
use metadata::internal_topics::InternalTopic;
use tracing::warn;

use self::attempts::CreationAttempts;
use crate::new_topics;

/// Returns those of the names that must not be created automatically.
pub type FindReserved = Box<dyn Fn(Vec<String>) -> BoxFuture<'static, BTreeSet<String>> + Send + Sync>;

/// Requests topics in the background. A topic that is already being created is skipped.
#[doc(alias = "AutoTopicCreationManager")]
pub struct TopicCreator {
    node: Arc<Node>,
    find_reserved: FindReserved,
    pub attempts: CreationAttempts,
}

impl TopicCreator {
    /// Creates the state before any request.
    pub fn new(node: &Arc<Node>, find_reserved: FindReserved) -> TopicCreator {
        TopicCreator {
            node: Arc::clone(node),
            find_reserved,
            attempts: CreationAttempts::default(),
        }
    }

    /// Requests topics with the broker's defaults and the client's identity.
    pub fn request_by_name<'a>(
        self: &Arc<Self>,
        caller: v1::Caller,
        names: impl IntoIterator<Item = &'a str>,
    ) {
        let mut topics = Vec::new();
        for name in names {
            match CoordinatorType::ALL.into_iter().find(|kind| kind.topic() == name) {
                Some(kind) => self.request_coordinator_topic(kind),
                None if InternalTopic::named(name).is_none() => {
                    topics.push(new_topics::with_defaults(&self.node, name, &[]))
                }
                // The other internal topics are created by their first write.
                None => {}
            }
        }
        self.request(caller, topics);
    }

    /// Requests topics as they are defined, with the client's identity. Reserved names are left out.
    pub fn request(self: &Arc<Self>, caller: v1::Caller, mut topics: Vec<v1::NewTopic>) {
        topics.retain(|topic| self.attempts.begin(&topic.name));
        if topics.is_empty() {
            return;
        }
        let names = names_of(&topics);
        let reserved = (self.find_reserved)(names.clone());
        let creator = Arc::clone(self);
        task::detach(async move {
            let reserved = reserved.await;
            topics.retain(|topic| !reserved.contains(&topic.name));
            if !topics.is_empty() {
                creator.send(Some(caller), topics).await;
            }
            for name in &names {
                creator.attempts.finish(name);
            }
        });
    }

    /// Requests a coordinator's internal topic with the broker's identity, regardless of the client's permissions.
    pub fn request_coordinator_topic(self: &Arc<Self>, kind: CoordinatorType) {
        if !self.attempts.begin(kind.topic()) {
            return;
        }
        let topic = new_topics::with_defaults(&self.node, kind.topic(), &[]);
        let creator = Arc::clone(self);
        task::detach(async move {
            creator.send(None, vec![topic]).await;
            creator.attempts.finish(kind.topic());
        });
    }

    /// Returns true if the topic must not be created automatically.
    pub async fn is_reserved(&self, name: &str) -> bool {
        let reserved = (self.find_reserved)(vec![name.to_owned()]).await;
        !reserved.is_empty()
    }

    async fn send(&self, caller: Option<v1::Caller>, topics: Vec<v1::NewTopic>) {
        let names = names_of(&topics);
        let command = new_topics::command(caller.clone(), topics);
        match forwarding::forward(&self.node.controllers, command, new_topics::TIMEOUT).await {
            Ok(reply) => {
                results::record(&self.attempts, &names, &reply);
                if let Some(caller) = &caller {
                    results::record_for_client(&self.node, &self.attempts, caller, &reply);
                }
                results::log(&self.node, &self.attempts, &names, &reply);
            }
            Err(error) => {
                warn!(topics = %results::summarize_names(&names), %error, "cannot auto-create topics")
            }
        }
    }
}

fn names_of(topics: &[v1::NewTopic]) -> Vec<String> {
    topics.iter().map(|topic| topic.name.clone()).collect()
}
