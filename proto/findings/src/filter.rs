//! Selects the findings that concern one resource, and the topics that a user may know of.

use ids::BrokerId;
use metadata::image::Image;
use metadata::internal_topics::InternalTopic;

use crate::finding::{Finding, Reach};

/// The resource that is asked about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus<'a> {
    Cluster,
    Broker(i32),
    /// One controller, or the quorum.
    Controller(Option<i32>),
    /// A topic, or one of its partitions.
    Topic(&'a str, Option<i32>),
    /// A group, and its partition of the offsets topic.
    Group(&'a str, i32),
    /// Something that only a problem of the whole cluster affects, such as a feature level.
    Other,
}

/// What a view shows.
#[derive(Clone, Copy)]
pub struct Filter<'a> {
    pub focus: Focus<'a>,
    /// A finding about many partitions leaves out the topics that this rejects.
    pub sees_topic: &'a dyn Fn(&str) -> bool,
}

impl<'a> Filter<'a> {
    /// Shows everything.
    pub const ALL: Self = Self::on(Focus::Cluster);

    /// Shows what concerns a resource.
    pub const fn on(focus: Focus<'a>) -> Self {
        Self {
            focus,
            sees_topic: &|_| true,
        }
    }

    /// Returns the topic that is asked about, and the partition if it is only one.
    pub(crate) fn partitions(&self) -> Option<(&str, Option<i32>)> {
        match self.focus {
            Focus::Topic(name, only) => Some((name, only)),
            Focus::Group(_, index) => Some((InternalTopic::Offsets.name(), Some(index))),
            _ => None,
        }
    }

    /// Returns true if a finding about many partitions should name this one.
    pub(crate) fn includes(&self, topic: &str, index: i32) -> bool {
        let is_focused =
            |(name, only): (&str, Option<i32>)| name == topic && only.is_none_or(|only| only == index);
        self.partitions().is_none_or(is_focused) && (self.sees_topic)(topic)
    }

    /// Returns true if a finding concerns the resource.
    pub(crate) fn selects(&self, finding: &Finding, image: Option<&Image>) -> bool {
        let subject = &finding.subject;
        match self.focus {
            _ if finding.reach == Reach::Everything => true,
            Focus::Cluster => true,
            Focus::Other => false,
            Focus::Broker(id) => subject.brokers.contains(&id),
            Focus::Controller(Some(id)) => subject.controllers.contains(&id),
            Focus::Controller(None) => !subject.controllers.is_empty(),
            Focus::Group(name, _) if subject.group.is_some() => subject.group.as_deref() == Some(name),
            Focus::Group(..) if finding.reach == Reach::Groups => true,
            Focus::Topic(..) | Focus::Group(..) => self.partitions().is_some_and(|(name, only)| {
                let is_named = |indexes: &Vec<i32>| {
                    indexes.is_empty() || only.is_none_or(|only| indexes.contains(&only))
                };
                subject.topics.get(name).is_some_and(is_named)
                    || image.is_some_and(|image| reaches(finding, image, name, only))
            }),
        }
    }
}

fn reaches(finding: &Finding, image: &Image, topic: &str, only: Option<i32>) -> bool {
    let Some(topic) = image.topic_by_name(topic) else {
        return false;
    };
    let is_subject = |id: &BrokerId| finding.subject.brokers.contains(&id.0);
    let mut states = (topic.partitions.iter())
        .filter(|(index, _)| only.is_none_or(|only| only == index.0))
        .map(|(_, state)| state);
    match finding.reach {
        Reach::Subject | Reach::Groups => false,
        Reach::Stored if !image.is_tiered(topic.id) => false,
        Reach::Led => states.any(|state| state.leader.as_ref().is_some_and(is_subject)),
        Reach::Hosted | Reach::Stored => states.any(|state| state.replicas.iter().any(is_subject)),
        Reach::Everything => true,
    }
}
