//! Black-box tests of the controller core: transcripts, rule tables, and properties over random histories.

mod authorization;
mod balancer;
mod directories;
mod diskless;
mod driver;
mod fixture;
mod handovers;
mod initial_credentials;
mod mirrors;
mod mutation_quota;
mod properties;
mod registration;
mod remote;
mod restart;
mod restart_properties;
mod rollback;
mod script;
mod security;
mod topics;
