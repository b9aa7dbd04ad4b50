//! SASL authentication of clients and nodes: PLAIN, SCRAM, OAuth, Kerberos and delegation tokens.

pub mod brokers;
mod clients;
mod controllers;
mod delegation_tokens;
pub mod fixture;
mod kerberos;
mod kerberos_renewal;
mod rejected;
mod running_cluster;
mod sasl;
pub mod sasl_cluster;
mod securing;
mod securing_waits;
mod smoke;
pub mod suite;
mod token_tool;
