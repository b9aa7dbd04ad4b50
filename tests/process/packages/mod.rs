//! What a release ships: the installed programs, the packages and the container images.

pub mod clean_clone;
mod container;
mod exercises;
mod image;
mod image_exercises;
mod podman;
mod start_sequences;
mod startup;
pub mod suite;
mod testcontainers;
