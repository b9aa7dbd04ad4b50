//! What a release ships: the installed programs, the packages and the container images.

mod container;
mod exercises;
mod image;
mod image_exercises;
mod podman;
pub mod programs;
mod start_sequences;
mod startup;
pub mod suite;
mod testcontainers;
