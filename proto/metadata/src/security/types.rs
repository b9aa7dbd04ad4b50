//! Kafka's words around rules, with their numbers on the wire. Numbers that stand for "any" and "unknown" are no words: a filter
//! has `None` for the first, and nothing has the second.

macro_rules! wire_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$word_doc:meta])* $word:ident = $number:literal $text:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$word_doc])* $word = $number,)+
        }

        impl $name {
            /// All of them, by their numbers.
            pub const ALL: &[Self] = &[$(Self::$word,)+];

            /// Its number on the wire.
            #[must_use]
            pub const fn number(self) -> i8 {
                self as i8
            }

            /// The word of a number, if there is one.
            #[must_use]
            pub fn from_number(number: i8) -> Option<Self> {
                Self::ALL.iter().copied().find(|word| word.number() == number)
            }

            /// Kafka's name for it.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$word => $text,)+
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

wire_enum! {
    /// What a rule can be about.
    ResourceType {
        /// A topic.
        Topic = 2 "TOPIC",
        /// A group.
        Group = 3 "GROUP",
        /// The cluster as a whole.
        Cluster = 4 "CLUSTER",
        /// A transactional id.
        TransactionalId = 5 "TRANSACTIONAL_ID",
        /// A delegation token.
        DelegationToken = 6 "DELEGATION_TOKEN",
        /// A user, for whom tokens are made.
        User = 7 "USER",
    }
}

wire_enum! {
    /// How a rule names resources.
    PatternType {
        /// One by its whole name, or all by `*`.
        Literal = 3 "LITERAL",
        /// All whose names begin so.
        Prefixed = 4 "PREFIXED",
    }
}

wire_enum! {
    /// What somebody may do.
    Operation {
        /// Everything.
        All = 2 "ALL",
        /// Read.
        Read = 3 "READ",
        /// Write.
        Write = 4 "WRITE",
        /// Create.
        Create = 5 "CREATE",
        /// Delete.
        Delete = 6 "DELETE",
        /// Alter.
        Alter = 7 "ALTER",
        /// Know that it exists, and what it looks like.
        Describe = 8 "DESCRIBE",
        /// What only nodes ask.
        ClusterAction = 9 "CLUSTER_ACTION",
        /// See configurations.
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        /// Alter configurations.
        AlterConfigs = 11 "ALTER_CONFIGS",
        /// Write idempotently.
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        /// Make tokens for somebody else.
        CreateTokens = 13 "CREATE_TOKENS",
        /// See the tokens of somebody else.
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        /// Take part in a two-phase commit.
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

wire_enum! {
    /// Whether a rule allows or forbids.
    Permission {
        /// It forbids, and wins.
        Deny = 2 "DENY",
        /// It allows.
        Allow = 3 "ALLOW",
    }
}

impl Operation {
    /// Whether a rule that allows `self` also allows `asked` (R4.55). One that denies never goes further than its word.
    #[must_use]
    pub fn implies(self, requested: Operation) -> bool {
        match requested {
            Operation::Describe => matches!(
                self,
                Operation::Read | Operation::Write | Operation::Delete | Operation::Alter
            ),
            Operation::DescribeConfigs => self == Operation::AlterConfigs,
            _ => false,
        }
    }
}

impl ResourceType {
    /// The operations that make sense for it (R4.59), by their numbers.
    #[must_use]
    pub const fn operations(self) -> &'static [Operation] {
        use Operation::{
            Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe, DescribeConfigs,
            DescribeTokens, IdempotentWrite, Read, TwoPhaseCommit, Write,
        };
        match self {
            ResourceType::Topic => &[
                Read,
                Write,
                Create,
                Delete,
                Alter,
                Describe,
                DescribeConfigs,
                AlterConfigs,
            ],
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => &[
                Create,
                Alter,
                Describe,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
            ],
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}
