//! Finds what applies to a subject beyond its own records: its alias, its namesakes in other contexts, and the settings of wider
//! scopes.

use schema_formats::framing::SchemaId;
use schema_formats::json::Json;

use crate::contract;
use crate::settings::{CONTRACT_KEYS, Config, LEVEL_KEY, Level, Mode};
use crate::state::{Entry, Registry};
use crate::subject::{GLOBAL_CONTEXT, Subject};

/// What a config adds to the metadata or to the rule set of each new version.
#[derive(Clone, Copy)]
pub struct Additions<'a> {
    default: Option<&'a Json>,
    overriding: Option<&'a Json>,
}

impl<'a> Additions<'a> {
    /// Adds nothing.
    pub const NONE: Self = Self {
        default: None,
        overriding: None,
    };

    /// Returns the default and the overriding part.
    pub fn parts(self) -> impl Iterator<Item = &'a Json> {
        self.default.into_iter().chain(self.overriding)
    }

    /// Returns a version's own metadata or rule set with the additions.
    pub fn apply(self, own: Option<&Json>) -> Option<Json> {
        contract::merge(contract::merge(self.default, own).as_ref(), self.overriding)
    }
}

impl Registry {
    /// Returns the subject that a name stands for.
    pub(crate) fn follow_alias(&self, subject: &Subject) -> Subject {
        let alias = self
            .configs
            .get(subject)
            .and_then(|config| config.get("alias")?.as_str());
        match alias {
            Some(alias) if !alias.is_empty() => Subject::parse(alias, &subject.context),
            _ => subject.clone(),
        }
    }

    /// Returns the subject, and if it is in the default context, those with its name in the other contexts.
    pub(crate) fn namesakes(&self, subject: &Subject) -> impl Iterator<Item = Subject> + use<'_> {
        let Subject { context, name } = subject.clone();
        let others = if context.is_empty() {
            Some(self.named_contexts())
        } else {
            None
        };
        let namesakes = others.into_iter().flatten().map(move |context| Subject {
            context: context.clone(),
            name: name.clone(),
        });
        [subject.clone()].into_iter().chain(namesakes)
    }

    /// Returns the version by which a reader resolves an ID, given the subject of its record: that of the first namesake with it.
    pub(crate) fn with_id_in_namesakes(&self, id: i32, subject: &Subject) -> Option<Entry<'_>> {
        let mut namesakes = self
            .namesakes(subject)
            .take_while(|subject| !subject.name.is_empty());
        namesakes.find_map(|subject| self.with_id_in(SchemaId::Id(id), &subject).next())
    }

    /// Returns true if a version of a namesake may be given to a writer that has asked for `subject`, because its readers would
    /// get the same schema for the ID.
    pub(crate) fn stands_in_for(&self, (key, version): &Entry<'_>, subject: &Subject) -> bool {
        key.subject == *subject
            || self
                .with_id_in_namesakes(version.schema.id, subject)
                .is_some_and(|(_, resolved)| resolved.schema.guid == version.schema.guid)
    }

    /// Returns the settings that apply to a scope. Each comes from the narrowest scope that has it, except those of the data
    /// contract, which come only from the [nearest config](Self::nearest_config).
    pub(crate) fn effective_config(&self, scope: &Subject) -> Config {
        let mut config = Config::from([(LEVEL_KEY.to_owned(), Level::DEFAULT.0.into())]);
        for layer in scopes_of(scope)
            .iter()
            .rev()
            .filter_map(|scope| self.configs.get(scope))
        {
            let inherited = layer
                .iter()
                .filter(|(key, _)| !CONTRACT_KEYS.contains(&key.as_str()));
            config.extend(inherited.map(|(key, value)| (key.clone(), value.clone())));
        }
        config.extend(self.nearest_config(scope).cloned().unwrap_or_default());
        config
    }

    /// Returns the only config that Confluent's registry applies to a scope. There, that of the default context does not apply to
    /// the others.
    pub(crate) fn nearest_config(&self, scope: &Subject) -> Option<&Config> {
        let scopes = scopes_of(scope);
        scopes[..3].iter().find_map(|scope| self.configs.get(scope))
    }

    /// Returns the additions to the metadata and to the rule set of a subject's new versions.
    pub(crate) fn additions(&self, subject: &Subject) -> [Additions<'_>; 2] {
        let config = self.nearest_config(subject);
        let additions = |default: &str, overriding: &str| Additions {
            default: config.and_then(|config| config.get(default)),
            overriding: config.and_then(|config| config.get(overriding)),
        };
        [
            additions("defaultMetadata", "overrideMetadata"),
            additions("defaultRuleSet", "overrideRuleSet"),
        ]
    }

    /// Returns the mode that applies to a scope.
    pub(crate) fn effective_mode(&self, scope: &Subject) -> Mode {
        let modes: Vec<Mode> = scopes_of(scope)
            .iter()
            .filter_map(|scope| self.modes.get(scope).copied())
            .collect();
        if modes.contains(&Mode::ReadonlyOverride) {
            Mode::ReadonlyOverride
        } else {
            modes.first().copied().unwrap_or_default()
        }
    }
}

/// Returns the scopes that cover one, narrowest first.
fn scopes_of(scope: &Subject) -> [Subject; 4] {
    [
        scope.clone(),
        Subject::of_context(&scope.context),
        Subject::of_context(&GLOBAL_CONTEXT.into()),
        Subject::default(),
    ]
}
