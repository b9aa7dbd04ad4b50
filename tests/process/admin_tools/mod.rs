//! Apache Kafka's command-line tools print the same against Millrace. The tools of one feature are tested with that feature.

pub mod application_tools;
pub mod controller_tools;
pub mod data_tools;
