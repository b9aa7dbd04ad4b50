//! `millrace acl explain`: whether somebody may do something, and what decides it. Decided by the same function as in brokers.

use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use metadata::access::{
    Acl, AclFilter, Acls, AuthContext, AuthorizationResult, Operation, PatternFilter, Permission, WILDCARD,
};
use metadata::principal::Principal;
use serde::Serialize;

use super::pattern::{Pattern, Resources};
use super::policy::{self, Policy};
use super::show::{self, AclView};
use super::words::{self, unfit, word};
use crate::cluster::{Cluster, acls};
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json, tell};

/// Whom a rule for everybody names.
const EVERYBODY: &str = "User:*";

/// What is asked.
#[derive(Debug, Args)]
pub struct Question {
    /// Who: User:alice, User:CN=orders for a certificate.
    #[arg(value_parser = words::principal)]
    pub principal: Principal,
    /// What he wants to do: read, write, create, delete, alter, describe and others.
    #[arg(value_parser = words::operation)]
    pub operation: Operation,
    /// With which resource.
    #[command(flatten)]
    pub on: Resources,
    /// From where; needed only where a rule is about addresses.
    #[arg(long, value_name = "ADDRESS")]
    pub from: Option<IpAddr>,
}

impl Question {
    /// One question that can be answered.
    ///
    /// # Errors
    /// With exit code 2, where it cannot.
    pub fn judged(&self) -> Result<Judged, Failure> {
        let wrong = |line: String| Err(Failure::Usage(vec![line]));
        let patterns = self.on.patterns();
        let [on] = patterns.as_slice() else {
            return wrong("name one resource: --topic, --group, --transactional-id or --cluster".to_owned());
        };
        if !on.is_one() {
            return wrong(format!("{on}: name one resource, not several by a star"));
        }
        if let Some(line) = on.mistake().or_else(|| unfit(self.operation, on)) {
            return wrong(line);
        }
        if self.operation == Operation::All {
            return wrong("all: ask about one operation".to_owned());
        }
        if self.principal.name == WILDCARD {
            return wrong(format!("{}: ask about one user", self.principal));
        }
        Ok(Judged {
            principal: self.principal.clone(),
            operation: self.operation,
            on: on.clone(),
            from: self.from,
        })
    }
}

/// A question that can be answered.
#[derive(Debug)]
pub struct Judged {
    principal: Principal,
    operation: Operation,
    on: Pattern,
    from: Option<IpAddr>,
}

/// The answer.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Answer {
    allowed: bool,
    because: String,
    /// The rule that decides, where one does.
    rule: Option<AclView>,
    /// What would change the answer from no to yes.
    command: Option<String>,
    /// What could not be seen, and might change it.
    unseen: Option<String>,
}

/// Answers.
///
/// # Errors
/// [`Failure::No`] where he may not; else when the cluster refuses or cannot be asked.
pub async fn run(cluster: &mut Cluster, question: &Judged, style: Style) -> Result<(), Failure> {
    let answer = match rules(cluster, question).await? {
        None => Answer {
            allowed: true,
            because: "the cluster has no authorizer, and everybody may do everything".to_owned(),
            rule: None,
            command: None,
            unseen: None,
        },
        Some(acls) => answer(question, &acls, policy::of(cluster).await)?,
    };
    match style {
        Style::Json => say_json(&answer),
        Style::Text => {
            let (principal, operation, on) = (&question.principal, word(question.operation), &question.on);
            let (yes, may) = if answer.allowed {
                ("yes", "may")
            } else {
                ("no", "may not")
            };
            say(&format!(
                "{yes}: {principal} {may} {operation} {on}: {}",
                answer.because
            ));
            if let Some(command) = &answer.command {
                say(&format!("  {command}"));
            }
            if let Some(unseen) = &answer.unseen {
                tell(unseen);
            }
        }
    }
    match answer.allowed {
        true => Ok(()),
        false => Err(Failure::No),
    }
}

/// Every rule that holds for the resource; `None` where rules do not count.
async fn rules(cluster: &mut Cluster, question: &Judged) -> Result<Option<Acls>, Failure> {
    let filter = AclFilter {
        resource_type: Some(question.on.resource_type),
        pattern: PatternFilter::Match,
        name: Some(question.on.name.clone()),
        ..AclFilter::default()
    };
    let found = acls::where_they_count(cluster.any(), &filter).await?;
    Ok(found.map(|found| {
        let mut acls = Acls::default();
        for acl in found.acls {
            acls.insert(acl);
        }
        acls
    }))
}

fn answer(question: &Judged, acls: &Acls, policy: Policy) -> Result<Answer, Failure> {
    let asker = AuthContext {
        principal: &question.principal,
        host: question.address(acls)?,
    };
    let on = &question.on;
    let ruling = policy
        .authorizer
        .authorize(acls, asker, question.operation, on.resource_type, &on.name);
    let said = |acl: &Acl| format!("by the rule \"{}\"", show::sentences([acl]).concat());
    let (because, rule, command) = match ruling {
        AuthorizationResult::SuperUser => ("he is one of super.users".to_owned(), None, None),
        AuthorizationResult::AllowedBy(acl) => (said(acl), Some(acl), None),
        AuthorizationResult::NoAclFound => (
            "no rule names it, and allow.everyone.if.no.acl.found is on".to_owned(),
            None,
            None,
        ),
        AuthorizationResult::DeniedBy(acl) => (
            format!("{}; this removes it, for whomever it is about:", said(acl)),
            Some(acl),
            Some(format!("millrace acl remove {}", show::options(acl))),
        ),
        AuthorizationResult::DefaultDeny => (
            "no rule allows it; this adds one:".to_owned(),
            None,
            Some(format!("millrace acl add {}", show::options(&question.wish()))),
        ),
    };
    let allowed = ruling.is_allowed();
    Ok(Answer {
        allowed,
        because,
        rule: rule.map(show::view),
        command,
        // A yes stays one, whatever else is configured.
        unseen: policy.unseen.filter(|_| !allowed),
    })
}

impl Judged {
    /// From where he comes. Any address is as good as another where no rule that counts for him is about one.
    fn address(&self, acls: &Acls) -> Result<IpAddr, Failure> {
        if let Some(from) = self.from {
            return Ok(from);
        }
        let own = self.principal.to_string();
        let counts = |acl: &&Acl| {
            let is_his = acl.principal == own || acl.principal == EVERYBODY;
            let is_such = [self.operation, Operation::All].contains(&acl.operation);
            is_his && (is_such || acl.operation.implies(self.operation)) && acl.host != WILDCARD
        };
        match acls.iter().find(counts) {
            None => Ok(IpAddr::V4(Ipv4Addr::LOCALHOST)),
            Some(acl) => Err(Failure::Usage(vec![format!(
                "it depends on where he comes from, by the rule \"{}\": give --from ADDRESS",
                show::sentences([acl]).concat()
            )])),
        }
    }

    /// The rule that would allow it.
    fn wish(&self) -> Acl {
        Acl {
            resource_type: self.on.resource_type,
            pattern_type: self.on.pattern_type,
            name: self.on.name.clone(),
            principal: self.principal.to_string(),
            host: WILDCARD.to_owned(),
            operation: self.operation,
            permission: Permission::Allow,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metadata::access::{Authorizer, PatternType, ResourceType};

    fn question(from: Option<&str>) -> Judged {
        Judged {
            principal: Principal::user("alice"),
            operation: Operation::Read,
            on: Pattern {
                resource_type: ResourceType::Topic,
                pattern_type: PatternType::Literal,
                name: "orders".to_owned(),
            },
            from: from.map(|from| from.parse().unwrap()),
        }
    }

    fn acls(rules: &[Acl]) -> Acls {
        let mut acls = Acls::default();
        for acl in rules {
            acls.insert(acl.clone());
        }
        acls
    }

    fn policy(super_users: &[&str], is_open: bool, unseen: Option<&str>) -> Policy {
        Policy {
            authorizer: Authorizer {
                super_users: super_users.iter().map(|user| user.parse().unwrap()).collect(),
                allow_if_no_acl_found: is_open,
            },
            unseen: unseen.map(str::to_owned),
        }
    }

    #[test]
    fn what_is_missing_is_told_with_the_command_that_adds_it() {
        let told = answer(
            &question(None),
            &Acls::default(),
            policy(&[], false, Some("hidden")),
        )
        .unwrap();
        assert!(!told.allowed);
        assert_eq!(
            told.command.as_deref(),
            Some("millrace acl add --allow User:alice --to read --topic orders")
        );
        assert_eq!(told.unseen.as_deref(), Some("hidden"), "he may be a super user");

        let added = acls(&[question(None).wish()]);
        let told = answer(&question(None), &added, policy(&[], false, Some("hidden"))).unwrap();
        assert!(told.allowed && told.unseen.is_none(), "{told:?}");
        assert!(
            told.because.contains("allow User:alice read on topic orders"),
            "{told:?}"
        );
    }

    #[test]
    fn what_is_configured_decides_beside_the_rules() {
        let nothing = Acls::default();
        for (policy, part) in [
            (policy(&["User:alice"], false, None), "super.users"),
            (policy(&[], true, None), "allow.everyone.if.no.acl.found"),
        ] {
            let told = answer(&question(None), &nothing, policy).unwrap();
            assert!(told.allowed && told.because.contains(part), "{told:?}");
        }
    }

    #[test]
    fn where_it_depends_on_the_address_one_is_wanted() {
        let denied = Acl {
            principal: EVERYBODY.to_owned(),
            host: "10.0.0.0/8".to_owned(),
            permission: Permission::Deny,
            ..question(None).wish()
        };
        let rules = acls(&[question(None).wish(), denied]);
        let open = || policy(&[], false, None);
        let refused = answer(&question(None), &rules, open()).unwrap_err();
        assert!(
            refused.code() == 2 && refused.to_string().contains("--from ADDRESS"),
            "{refused}"
        );
        assert!(
            answer(&question(Some("11.0.0.1")), &rules, open())
                .unwrap()
                .allowed
        );
        let told = answer(&question(Some("10.0.0.1")), &rules, open()).unwrap();
        assert_eq!(
            told.command.as_deref(),
            Some("millrace acl remove --deny 'User:*' --to read --topic orders --from 10.0.0.0/8")
        );
    }
}
