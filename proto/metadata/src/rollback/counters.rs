//! The counters and epochs that must never be handed out twice.

use ids::Term;

/// 2025-01-01, the origin of the clock readings that separate two recoveries from the same metadata.
const CLOCK_ORIGIN_MS: i64 = 1_735_689_600_000;

/// A recovered or restored quorum skips at least this many terms.
const RECOVERY_TERM_GAP: u64 = 100_000;

/// Returns the term in which a quorum continues after its log was rolled back to `term`. A later recovery from the same
/// log gets a higher term.
#[must_use]
pub fn recovery_term(term: Term, wall_time_ms: i64) -> Term {
    let seconds = wall_time_ms.saturating_sub(CLOCK_ORIGIN_MS).max(0) / 1_000;
    Term(term.0.saturating_add(RECOVERY_TERM_GAP + seconds.unsigned_abs()))
}
