//! `millrace mirror plan`: what a mirror would copy, and what would not follow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::describe::{self, PartitionView, TopicView, api_versions_request};
use cli_client::fan_out::BrokerFanOut;
use cli_client::fetch::{FETCH_VERSION, FetchLimits, fetch_request};
use cli_client::offsets::{self, IsolationLevel, OffsetSpec};
use cli_client::options::BootstrapArgs;
use cli_client::reassignments::{self, Reassignments};
use cli_client::{Cluster, acls, groups, mirrors, sizes};
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::{format_bytes, pluralize, table};
use cli_io::terminal::{Style, print_result};
use metadata::feature::RequiredLevel;
use metadata::mirror::MirrorSettings;
use metadata::remote_log::REMOTE_STORAGE_ENABLE;
use metadata::schema_registry::SCHEMAS_TOPIC;
use metadata::security::AclFilter;
use mirror::changes::concerns_mirror;
use mirror::configs::config_changes;
use serde::Serialize;
use wire::batch::{BatchError, BatchHeader};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use wire::{ApiKey, ErrorCode};

use super::args::{SettingsArgs, connect};
use super::change::new_settings;
use super::differences::{self, Difference, summarize};
use super::effective_configs::describe_topics;
use super::source::at_source;
use super::{creation, schemas};
use crate::acl::format::cli_args;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const ONE_BATCH: FetchLimits = FetchLimits {
    max_wait_ms: 0,
    partition_bytes: 1,
    response_bytes: 1,
};

#[derive(Default, Serialize)]
struct Plan {
    topics: Vec<PlannedTopic>,
    /// The number of groups whose offsets would follow.
    groups: usize,
    /// What does not follow, or differs afterwards. It includes the text of each difference.
    warnings: Vec<String>,
    differences: Vec<Difference>,
    /// What keeps the mirror from copying everything that is selected.
    blockers: Vec<String>,
}

#[derive(Serialize)]
struct PlannedTopic {
    topic: String,
    partitions: usize,
    /// Compaction and transaction markers make the number of records smaller.
    offsets: i64,
    /// The size of one replica on the source's disks. `None` if the source does not report it.
    bytes: Option<u64>,
}

pub(super) async fn run(
    args: &SettingsArgs,
    bootstrap: &BootstrapArgs,
    style: Style,
) -> Result<(), CliError> {
    let settings = new_settings(args)?;
    let mut local = connect(bootstrap).await?;
    let config = args.source.conn_config("")?;
    let mut source = BrokerFanOut::connect(&config, REQUEST_TIMEOUT)
        .await
        .map_err(at_source)?;
    let mut plan = Plan::default();
    let (topics, moving) = plan
        .add_topics(&mut source.cluster, &settings)
        .await
        .map_err(at_source)?;
    let creatable = plan
        .check_configs(&mut source.cluster, &topics, &moving, &settings)
        .await
        .map_err(at_source)?;
    let creation = creation::check(&mut local, creatable, &settings).await?;
    plan.warnings.extend(creation.warnings);
    plan.blockers.extend(creation.blockers);
    plan.check_groups(&mut source, &settings).await;
    if plan.groups > 0 {
        plan.blockers.extend(creation::offsets_blocker(&mut local).await);
    }
    plan.check_acls(&mut source.cluster, &mut local.cluster, &settings)
        .await;
    plan.differences = differences::list(&mut source, &mut local, &settings, &creation.configs)
        .await
        .map_err(at_source)?;
    plan.warnings
        .extend(plan.differences.iter().map(Difference::render));
    if topics.iter().any(|topic| topic.name == SCHEMAS_TOPIC) {
        plan.warnings.extend(schemas::unusable(&mut source.cluster).await);
    }
    plan.warnings
        .extend(schemas::warnings((&mut local, &mut source.cluster), &settings, &config).await);
    plan.check_this_cluster(&mut local.cluster, &topics).await?;
    print_result(style, &plan, plan.render());
    if plan.blockers.is_empty() {
        Ok(())
    } else {
        Err(CliError::Negative)
    }
}

impl Plan {
    async fn add_topics(
        &mut self,
        source: &mut Cluster,
        settings: &MirrorSettings,
    ) -> Result<(Vec<TopicView>, Reassignments), CliError> {
        if source
            .any()
            .usable_version(ApiKey::Fetch, FETCH_VERSION)
            .is_none_or(|version| version.0 < mirror::FETCH_VERSION_MIN)
        {
            self.blockers
                .push("the source is older than Kafka 2.8; upgrade it first".to_owned());
        }
        let selection = settings.selection().map_err(CliError::Failed)?;
        let (mut topics, moving) = reassignments::describe_all_topics(source.any()).await?;
        topics.retain(|topic| selection.has_topic(&topic.name));
        if topics.is_empty() {
            self.warnings.push(mirrors::EMPTY_SELECTION.to_owned());
        }
        let missing = settings
            .topics
            .iter()
            .filter(|name| topics.iter().all(|topic| topic.name != **name));
        self.blockers.extend(missing.map(|name| {
            format!("the source has no topic {name}, or does not let this principal describe it")
        }));
        let sizes = sizes::query(source, &Vec::from_iter(&topics), None, None).await;
        let mut progress = WaitReporter::start();
        for topic in &topics {
            progress.maybe_report(&format!(
                "{} of {} topics are examined",
                self.topics.len(),
                topics.len()
            ));
            let size = |partition: &PartitionView| sizes.partition_bytes(&topic.name, partition.partition);
            let bytes: Option<u64> = topic.partitions.iter().map(size).sum();
            let offsets = self.count_offsets(source, topic).await?;
            self.topics.push(PlannedTopic {
                topic: topic.name.clone(),
                partitions: topic.partitions.len(),
                offsets,
                bytes: if sizes.unreported_brokers.is_empty() {
                    bytes
                } else {
                    None
                },
            });
        }
        Ok((topics, moving))
    }

    /// Also reads the oldest batch of one partition, which shows a missing permission or an old message format.
    async fn count_offsets(&mut self, source: &mut Cluster, topic: &TopicView) -> Result<i64, CliError> {
        let leaders = source.topic(&topic.name).await?;
        let name = &topic.name;
        let indexes: Vec<i32> = leaders.leaders.keys().copied().collect();
        let bounds = offsets::resolve(source, &leaders, &indexes, OffsetSpec::Earliest).await?;
        let sampled = bounds.iter().max_by_key(|(_, range)| range.start < range.end);
        if let Some((leader, index, start)) =
            sampled.and_then(|(index, range)| Some((leaders.leader(*index)?, *index, range.start)))
        {
            let mut client = source.checkout(leader).await?;
            let request = fetch_request(
                &leaders,
                &[(index, start)].into(),
                IsolationLevel::ReadUncommitted,
                ONE_BATCH,
            );
            let (_, response) = client.call(FETCH_VERSION, &request).await?;
            source.checkin(leader, client);
            for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
                if data.error_code == ErrorCode::TOPIC_AUTHORIZATION_FAILED {
                    self.blockers
                        .push(format!("this principal needs Read on topic {name} at the source"));
                } else if let Some(Err(BatchError::Magic(0 | 1))) =
                    data.records.bytes().map(|bytes| BatchHeader::parse(bytes))
                {
                    self.blockers.push(format!("topic {name} has records in a format from before Kafka 0.11; delete those at the source first"));
                }
            }
        }
        Ok(bounds
            .values()
            .map(|range| range.end - range.start)
            .fold(0, i64::saturating_add))
    }

    /// Returns the topics with the configs that their copies would have.
    async fn check_configs(
        &mut self,
        source: &mut Cluster,
        topics: &[TopicView],
        moving: &Reassignments,
        settings: &MirrorSettings,
    ) -> Result<Vec<CreatableTopic>, CliError> {
        let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        let mut copies = Vec::new();
        let mut tiered = Vec::new();
        for (name, described) in describe_topics(source, &names).await? {
            let configs = described.unwrap_or_else(|code| {
                self.blockers.push(format!(
                    "cannot read the configs of topic {name}: {code}; it needs DescribeConfigs"
                ));
                Vec::new()
            });
            if let Ok(position) = names.binary_search(&name) {
                let overrides = config_changes(&configs, &settings.topic_configs, &BTreeMap::new());
                copies.push(copy_of(&topics[position], moving, overrides));
            }
            if configs
                .iter()
                .any(|config| config.key == REMOTE_STORAGE_ENABLE && config.value == "true")
            {
                tiered.push(name);
            }
        }
        if !tiered.is_empty() && !settings.topic_configs.contains_key(REMOTE_STORAGE_ENABLE) {
            self.warnings.push(format!(
                "{}: tiered at the source, so there is more to copy than its size; it all stays on disk here without \
                 --topic-config {REMOTE_STORAGE_ENABLE}=true",
                summarize(&tiered)
            ));
        }
        Ok(copies)
    }

    async fn check_groups(&mut self, source: &mut BrokerFanOut, settings: &MirrorSettings) {
        let (mut listed, failures) = groups::list(source).await;
        self.blockers.extend(
            failures
                .iter()
                .map(|reason| format!("cannot list the source's groups: {reason}")),
        );
        if let Ok(selection) = settings.selection() {
            listed.retain(|listing| selection.has_group(&listing.group));
        }
        listed.retain(|listing| mirror::GROUP_PROTOCOLS.contains(&listing.protocol_type.as_str()));
        self.groups = listed.len();
    }

    async fn check_acls(&mut self, source: &mut Cluster, local: &mut Cluster, settings: &MirrorSettings) {
        if !settings.copies_acls {
            return;
        }
        let mut at_source = BTreeSet::new();
        match acls::describe_if_enabled(source.any(), &AclFilter::default()).await {
            Err(error) => self.blockers.push(format!("--acls: {error}")),
            Ok(None) => self
                .blockers
                .push("--acls: the source has no authorizer".to_owned()),
            Ok(Some(found)) => at_source.extend(found.acls),
        }
        let existing = match acls::describe_if_enabled(local.any(), &AclFilter::default()).await {
            Ok(Some(found)) => found.acls,
            Ok(None) => {
                return self
                    .blockers
                    .push("--acls: this cluster has no authorizer".to_owned());
            }
            Err(_) => return,
        };
        let topics = self.topics.iter().map(|topic| topic.topic.as_str()).collect();
        let shared = existing
            .iter()
            .filter(|acl| at_source.contains(acl) && concerns_mirror(acl, &topics));
        let shared: Vec<String> = shared.map(cli_args).collect();
        if !shared.is_empty() {
            self.warnings.push(format!(
                "{}: this cluster has these ACLs already, so the mirror would leave them if the source revoked them; \
                 after `millrace acl remove`, it adds them as its own",
                summarize(&shared)
            ));
        }
    }

    async fn check_this_cluster(
        &mut self,
        local: &mut Cluster,
        topics: &[TopicView],
    ) -> Result<(), CliError> {
        let request = api_versions_request();
        let features = local.any().call(3, &request).await?.1.finalized_features;
        let needed = RequiredLevel::FOR_MIRRORS;
        if !features
            .iter()
            .any(|feature| feature.name == needed.feature && needed.level <= feature.max_version_level)
        {
            self.blockers.push(format!(
                "mirrors need {} {}; see `millrace features upgrade`",
                needed.feature, needed.level
            ));
        }
        let existing: BTreeSet<String> = describe::describe_all_topics(local.any())
            .await?
            .into_iter()
            .map(|topic| topic.name)
            .collect();
        let taken: Vec<String> = topics
            .iter()
            .map(|topic| topic.name.clone())
            .filter(|name| existing.contains(name))
            .collect();
        self.blockers.extend((!taken.is_empty()).then(|| {
            format!(
                "{}: this cluster has such a topic already; delete it, or use --exclude",
                summarize(&taken)
            )
        }));
        Ok(())
    }

    fn render(&self) -> Vec<String> {
        let size = |bytes: Option<u64>| bytes.map_or_else(|| "unknown".to_owned(), format_bytes);
        let row = |topic: &PlannedTopic| {
            vec![
                topic.topic.clone(),
                topic.partitions.to_string(),
                topic.offsets.to_string(),
                size(topic.bytes),
            ]
        };
        let mut lines = table(
            &["topic", "partitions", "offsets", "size"],
            &Vec::from_iter(self.topics.iter().map(row)),
        );
        let total = size(self.topics.iter().map(|topic| topic.bytes).sum());
        lines.push(format!(
            "to copy: {} (size: {total}), and the offsets of {}",
            pluralize(self.topics.len(), "topic"),
            pluralize(self.groups, "group")
        ));
        lines.extend(self.warnings.iter().map(|warning| format!("warning: {warning}")));
        lines.extend(self.blockers.iter().map(|blocker| format!("blocker: {blocker}")));
        lines
    }
}

fn copy_of(
    topic: &TopicView,
    moving: &Reassignments,
    configs: Vec<(String, Option<String>)>,
) -> CreatableTopic {
    let configs = configs
        .into_iter()
        .map(|(name, value)| CreatableTopicConfig { name, value });
    let factor = moving.replication_factor(topic).unwrap_or(1);
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions: topic.partitions.len().try_into().unwrap_or(i32::MAX),
        replication_factor: factor.try_into().unwrap_or(i16::MAX),
        configs: configs.collect(),
        ..Default::default()
    }
}
