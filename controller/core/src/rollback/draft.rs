//! A decision in several steps, each of which sees the image that results from the earlier ones.

use metadata::image::Image;
use metadata::record::Record;

use crate::command::Reply;
use crate::decision::Decision;

/// The records decided so far, and the image after them.
pub(super) struct Draft {
    pub image: Image,
    records: Vec<Record>,
}

impl Draft {
    /// Starts a decision without records.
    pub fn new(image: &Image) -> Self {
        Self {
            image: image.clone(),
            records: Vec::new(),
        }
    }

    /// Adds the records of one step.
    pub fn extend(&mut self, records: Vec<Record>) {
        self.image
            .replay_all(&records)
            .expect("records must replay on the image that they were decided on");
        self.records.extend(records);
    }

    /// Returns the decision. Every step must leave a valid state after each of its records.
    pub fn into_decision(self, reply: Reply, reason: &str) -> Decision {
        Decision::with_records(self.records, reply)
            .splittable()
            .with_reason(reason)
    }
}
