//! Deletes ACLs (R4.52).

use std::collections::BTreeSet;

use metadata::record::Record;
use metadata::security::{Acl, AclFilter};

use super::authorize_acl_change;
use crate::command::{DeleteAcls, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;

/// The maximum number of ACLs that one request deletes.
const REMOVED_MAX: usize = 10_000;
/// The maximum response size. Each filter returns its matches, so an ACL may be listed many times.
const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The maximum number of ACL comparisons. A filter without a name scans all ACLs, and blocks other commands meanwhile.
const SCANNED_MAX: usize = 10_000_000;

/// Deletes every ACL that matches a filter. An ACL that matches two filters is deleted once and returned for both.
///
/// # Errors
/// The requester is not authorized, or the request exceeds a limit. Nothing is deleted in that case.
pub fn delete(context: &DecisionContext<'_>, command: &DeleteAcls) -> Result<Decision, Refusal> {
    authorize_acl_change(context)?;
    let acls = &context.image.security.acls;
    let nameless = command.filters.iter().flatten();
    let nameless = nameless.filter(|filter| filter.name.is_none()).count();
    if nameless.saturating_mul(acls.len()) > SCANNED_MAX {
        return Err(Refusal::InvalidRequest(format!(
            "checking {nameless} filters without a resource name against {} ACLs is too much for one \
             request; no ACL was deleted; send fewer filters at a time",
            acls.len()
        )));
    }
    let mut removed = BTreeSet::new();
    let mut response_bytes = 0;
    let mut results = Vec::new();
    for filter in &command.filters {
        results.push(match filter {
            Some(filter) => Ok(find_matching(context, filter, &mut removed, &mut response_bytes)?),
            None => Err(Refusal::InvalidRequest(
                "the filter contains an unknown code".to_owned(),
            )),
        });
    }
    let records = removed.into_iter().cloned().map(Record::AclRemoved);
    Ok(Decision::with_records(
        records.collect(),
        Reply::AclsDeleted(results),
    ))
}

fn find_matching<'a>(
    context: &DecisionContext<'a>,
    filter: &AclFilter,
    removed: &mut BTreeSet<&'a Acl>,
    response_bytes: &mut usize,
) -> Result<Vec<Acl>, Refusal> {
    let mut matched = Vec::new();
    for acl in context.image.security.acls.matching(filter) {
        removed.insert(acl);
        *response_bytes += size_of::<Acl>() + acl.name.len() + acl.principal.len() + acl.host.len();
        if removed.len() > REMOVED_MAX || *response_bytes > RESPONSE_BYTES_MAX {
            return Err(Refusal::InvalidRequest(format!(
                "the filters match more than the limit of {REMOVED_MAX} ACLs per request, or match the \
                 same ACLs too often; no ACL was deleted; send narrower filters, one at a time"
            )));
        }
        matched.push(acl.clone());
    }
    Ok(matched)
}
