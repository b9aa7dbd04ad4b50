//! Kafka's ACL enums and their wire codes. `ANY` and `UNKNOWN` have no variants: a filter uses `None` for the first,
//! and the second is never stored.

macro_rules! wire_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$word_doc:meta])* $word:ident = $number:literal $text:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$word_doc])* $word = $number,)+
        }

        impl $name {
            /// All variants, ordered by code.
            pub const ALL: &[Self] = &[$(Self::$word,)+];

            /// Returns the wire code.
            #[must_use]
            pub const fn number(self) -> i8 {
                self as i8
            }

            /// Returns the variant with this code, if there is one.
            #[must_use]
            pub fn from_number(number: i8) -> Option<Self> {
                Self::ALL.iter().copied().find(|word| word.number() == number)
            }

            /// Returns Kafka's name for the variant.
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
    /// The type of resource to which an ACL applies.
    ResourceType {
        Topic = 2 "TOPIC",
        Group = 3 "GROUP",
        Cluster = 4 "CLUSTER",
        TransactionalId = 5 "TRANSACTIONAL_ID",
        DelegationToken = 6 "DELEGATION_TOKEN",
        /// A user for whom delegation tokens are created.
        User = 7 "USER",
    }
}

wire_enum! {
    /// The way in which an ACL matches resource names.
    PatternType {
        /// The exact name, or every name for `*`.
        Literal = 3 "LITERAL",
        /// Every name with this prefix.
        Prefixed = 4 "PREFIXED",
    }
}

wire_enum! {
    /// An operation that an ACL allows or denies.
    Operation {
        /// Every operation.
        All = 2 "ALL",
        Read = 3 "READ",
        Write = 4 "WRITE",
        Create = 5 "CREATE",
        Delete = 6 "DELETE",
        Alter = 7 "ALTER",
        /// See that the resource exists, and its metadata.
        Describe = 8 "DESCRIBE",
        /// Requests that only nodes send.
        ClusterAction = 9 "CLUSTER_ACTION",
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        AlterConfigs = 11 "ALTER_CONFIGS",
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        /// Create delegation tokens for another user.
        CreateTokens = 13 "CREATE_TOKENS",
        /// Describe the delegation tokens of another user.
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        /// Take part in a two-phase commit.
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

wire_enum! {
    /// The permission type of an ACL.
    Permission {
        /// Takes precedence over `Allow`.
        Deny = 2 "DENY",
        Allow = 3 "ALLOW",
    }
}

impl Operation {
    /// Returns true if an ACL that allows `self` also allows `requested` (R4.55). A deny ACL implies nothing.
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
    /// Returns the operations that are valid for this resource type (R4.59), ordered by code.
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
