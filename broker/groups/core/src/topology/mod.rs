//! The topology of a Kafka Streams application: its subtopologies, their topics, and the tasks that follow from them.

mod definition;
mod layout;
mod validate;

pub use self::definition::{CopartitionGroup, InternalTopic, Subtopology, Topology};
pub use self::layout::TopologyProblem;
pub(super) use self::layout::{Layout, configure};
pub(super) use self::validate::validate;
