//! Compares ACLs, SCRAM users and quotas. A mirror needs no permission for these, so they often cannot be checked.

use std::collections::BTreeSet;

use cli_client::{acls, quotas, users};
use metadata::security::{Acl, AclFilter, ResourceType};
use mirror::changes::{concerns_mirror, copied_acls, covered_topics};

use super::{Comparison, Kind, topic_names};
use crate::acl::format::cli_args;

impl Comparison<'_> {
    pub(super) async fn compare_acls(&mut self, source_topics: &BTreeSet<String>) {
        let all = AclFilter::default();
        let source = acls::describe_if_enabled(self.source.cluster.any(), &all).await;
        let Some(source) = self.checked("the source's ACLs", source) else {
            return;
        };
        let local = acls::describe_if_enabled(self.local.cluster.any(), &all).await;
        let Some(local) = self.checked("the ACLs of this cluster", local) else {
            return;
        };
        let description = match (source, local) {
            (Some(source), Some(local)) => {
                return self.compare_rules(&source.acls, local.acls, source_topics).await;
            }
            (None, None) => return,
            (Some(_), None) => {
                "the source checks ACLs, but this cluster has no authorizer and allows everything"
            }
            (None, Some(_)) => {
                "this cluster checks ACLs, but the source has no authorizer, so its clients need ACLs here"
            }
        };
        self.found.entry((Kind::Acl, description.to_owned())).or_default();
    }

    async fn compare_rules(&mut self, source: &[Acl], local: Vec<Acl>, source_topics: &BTreeSet<String>) {
        let copies: BTreeSet<&str> = self.copies.keys().map(String::as_str).collect();
        let local_topics = topic_names(self.local).await.unwrap_or_default();
        let only_local: BTreeSet<&str> = local_topics
            .difference(source_topics)
            .map(String::as_str)
            .collect();
        let local = BTreeSet::from_iter(local);
        for acl in source.iter().filter(|acl| !local.contains(acl)) {
            let copied = copied_acls(std::slice::from_ref(acl), &copies, &only_local);
            let description = if !self.settings.copies_acls {
                "only the source has this ACL; see --acls"
            } else if copied.is_empty() {
                "this ACL does not follow, because it is about the cluster or other topics"
            } else if copied.contains(acl) {
                continue;
            } else {
                "this ACL follows only for the mirror's topics, because it would also cover other topics here"
            };
            self.add(Kind::Acl, &cli_args(acl), description);
        }
        let mut at_source = copied_acls(source, &copies, &only_local);
        at_source.extend(source.iter().cloned());
        for acl in local.difference(&at_source) {
            if acl.resource_type == ResourceType::Topic && covered_topics(acl, &copies).next().is_some() {
                self.add(
                    Kind::Acl,
                    &cli_args(acl),
                    "only this cluster has this ACL, and it covers copied topics",
                );
            } else if self.settings.copies_acls && concerns_mirror(acl, &copies) {
                self.add(Kind::Acl, &cli_args(acl), "only this cluster has this ACL");
            }
        }
    }

    pub(super) async fn compare_users(&mut self) {
        let source = users::describe(self.source.cluster.any()).await;
        let source = self
            .checked("the source's SCRAM users", source)
            .unwrap_or_default();
        if source.is_empty() {
            return;
        }
        let local = users::describe(self.local.cluster.any()).await;
        let local = self
            .checked("the SCRAM users of this cluster", local)
            .unwrap_or_default();
        for (user, credentials) in source {
            let ours = local.get(&user);
            if credentials
                .keys()
                .any(|mechanism| ours.is_none_or(|ours| !ours.contains_key(mechanism)))
            {
                self.add(
                    Kind::User,
                    &user,
                    "SCRAM users do not follow; create them with `millrace user`",
                );
            }
        }
    }

    pub(super) async fn compare_quotas(&mut self) {
        let source = quotas::describe(self.source.cluster.any()).await;
        let Some(source) = self.checked("the source's quotas", source) else {
            return;
        };
        let local = quotas::describe(self.local.cluster.any()).await;
        let local = self
            .checked("the quotas of this cluster", local)
            .unwrap_or_default();
        for entity in source.keys().chain(local.keys()) {
            if source.get(entity) != local.get(entity) {
                let description =
                    "the quotas differ, because they do not follow; set them with `millrace quota`";
                self.add(Kind::Quota, &quotas::entity_text(entity), description);
            }
        }
    }
}
