//! Each test causes findings, checks that all views agree, follows the advice as it is printed, and reads its records back.
//! `proto/findings/tests/it/codes.rs` lists the file for each code.

mod applications;
mod fixture;
mod groups;
mod nodes;
mod quorum;
mod risks;
