//! The voters and learners of the quorum.
//!
//! `bootstrap` starts a new cluster, `voters` changes the membership once `learner_catch_up` allows it, and `majority_loss`
//! recovers a quorum that has lost its majority. `seeding` starts one from a backup.

pub(super) mod bootstrap;
pub(super) mod caught_up;
pub(super) mod encoding;
pub(super) mod learner_catch_up;
pub(super) mod majority_loss;
pub(super) mod seeding;
pub(super) mod supported_features;
pub(super) mod voters;
