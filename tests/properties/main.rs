//! Properties that a mutant must break. With the cargo feature `mutants`, `MILLRACE_MUTANT` selects the mutant.

use ids::{MetadataOffset, Term};
use metadata::batch::{MetadataBatch, Provenance};
use metadata::image::Image;
use metadata::record::Record;
use metadata::replay::ReplayOutcome;

/// Enables the mutant that the environment names, if any.
fn select_mutant() {
    #[cfg(feature = "mutants")]
    if let Ok(name) = std::env::var("MILLRACE_MUTANT") {
        assert!(metadata::mutants::select(&name), "there is no mutant {name}");
    }
}

fn batch(term: u64, base_offset: i64) -> MetadataBatch {
    MetadataBatch {
        decided_in_term: Term(term),
        base_offset: MetadataOffset(base_offset),
        provenance: Provenance::default(),
        records: vec![Record::NoOp],
    }
}

/// A leader of term 1 proposed two dependent batches and was deposed, and only the second reached its successor's log.
/// Applying it would build on a state that never existed.
#[test]
fn batch_is_skipped_without_the_batch_it_depends_on() {
    select_mutant();
    let mut image = Image::default();
    assert!(matches!(
        image.apply(&batch(1, 0), Term(1)).unwrap(),
        ReplayOutcome::Applied
    ));
    let before = image.clone();

    let orphan = image.apply(&batch(1, 2), Term(1)).unwrap();
    let deposed = image.apply(&batch(1, 1), Term(2)).unwrap();

    assert!(matches!(orphan, ReplayOutcome::Skipped(_)), "{orphan:?}");
    assert!(matches!(deposed, ReplayOutcome::Skipped(_)), "{deposed:?}");
    assert_eq!(image, before);
}
