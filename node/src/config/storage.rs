//! The `[storage]` section of `node.toml`, which sets how much data the node keeps in memory and on disk.

use std::fmt;
use std::str::FromStr;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_ledger::Options;

use super::{Config, ConfigError, Span, ValueError};

const DAY_MS: u64 = 86_400_000;
/// A `storage.keep` or `storage.keep_state` value without a unit means blocks. Below this number the node
/// warns about the missing unit, because the user may have meant days.
const SURELY_BLOCKS: u64 = 1_000;

/// The `[storage]` section of `node.toml`, which configures disk syncs, caching and pruning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StorageConfig {
    /// Whether writes are synced before anything depends on them. Only test networks may set `false`.
    pub sync: bool,
    /// The size of the in-memory cache for accounts, storage slots, code, the state tree and decoded blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cache: Option<Size>,
    /// How much history (blocks, receipts and old state) to keep.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep: Option<Keep>,
    /// How much historical state (old balances and contract storage) to keep. Set it to keep state for less
    /// time than `storage.keep` keeps blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_state: Option<Keep>,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self { sync: true, cache: None, keep: None, keep_state: None }
    }
}

impl StorageConfig {
    /// Returns true if the node prunes old blocks.
    pub(crate) fn prunes(&self) -> bool {
        self.keep.unwrap_or_default() != Keep::Everything
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        [("keep", self.keep), ("keep_state", self.keep_state)].into_iter().filter_map(|(key, keep)| {
            let Some(Keep::Bare(number)) = keep else { return None };
            Some(format!(
                "storage.{key} = {number} means {number} blocks, not days: write \"{number} days\" or \"{number} blocks\""
            ))
        })
    }

    /// Returns a warning if the cache is larger than `memory_bytes`, the memory of the machine or container.
    pub(super) fn cache_warning(&self, memory_bytes: u64) -> Option<String> {
        let cache = Size(self.cache_bytes() as u64);
        if cache.0 <= memory_bytes {
            return None;
        }
        Some(format!(
            "storage.cache is {cache}, but this machine or container has only {} MiB of memory, so the system kills \
             the node once the state is large enough: lower storage.cache, or add memory",
            memory_bytes >> 20
        ))
    }

    /// Returns the size of the state cache, in bytes.
    pub fn cache_bytes(&self) -> usize {
        self.cache.map_or(Options::CACHE_BYTES, |size| usize::try_from(size.0).unwrap_or(usize::MAX))
    }
}

impl Config {
    pub(super) fn check_storage(&self) -> Result<(), ConfigError> {
        if let Err(error) = Size(self.storage.cache_bytes() as u64).check_as_cache() {
            return Err(ConfigError::Value { key: "storage.cache", problem: error.to_string() });
        }

        let prunes = self.storage.prunes();
        let problem = if prunes && self.sync.snapshot_every == 0 {
            "removes blocks only below snapshots, but sync.snapshot_every = 0 makes none: remove one of the two"
        } else if prunes && self.sync.full_history {
            "removes old blocks, but sync.full_history asks for all of them: remove one of the two"
        } else {
            return Ok(());
        };
        Err(ConfigError::Value { key: "storage.keep", problem: problem.to_owned() })
    }
}

/// A retention policy, which sets how much chain history a node keeps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Keep {
    /// Keep the whole history.
    #[default]
    Everything,
    /// Keep at least this many of the newest blocks.
    Blocks(u64),
    /// Keep at least the blocks that are younger than this duration.
    Time(Span),
    /// Keep at least this many of the newest blocks. The setting was a small number without a unit, so the
    /// node warns that it means blocks and not days.
    Bare(u64),
}

impl FromStr for Keep {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let (number, unit) = number_and_unit(text);
        let days = |days: u64| Some(Self::Time(Span::from_ms(number?.checked_mul(days * DAY_MS)?)));
        let keep = match unit.as_str() {
            "everything" | "all" if number.is_none() => Some(Self::Everything),
            "" if matches!(number, Some(1..SURELY_BLOCKS)) => number.map(Self::Bare),
            "" | "block" | "blocks" => number.map(Self::Blocks),
            "w" | "week" | "weeks" => days(7),
            "month" | "months" => days(31),
            "y" | "year" | "years" => days(366),
            // "m" could mean minutes, months or millions, and a wrong guess would delete blocks.
            "m" => None,
            _ if text.contains(['.', ',']) => None,
            _ => text.parse().ok().map(Self::Time),
        };
        let keep = keep.filter(|keep| ![Self::Blocks(0), Self::Time(Span::default())].contains(keep));
        keep.ok_or(ValueError::Keep)
    }
}

impl fmt::Display for Keep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everything => formatter.write_str("everything"),
            Self::Blocks(blocks) => write!(formatter, "{blocks} blocks"),
            Self::Bare(blocks) => blocks.fmt(formatter),
            Self::Time(span) if span.ms().is_multiple_of(DAY_MS) => {
                write!(formatter, "{} days", span.ms() / DAY_MS)
            }
            Self::Time(span) => span.fmt(formatter),
        }
    }
}

/// An amount of memory, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size(pub u64);

const UNITS: [(&str, u64); 8] = [
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("B", 1),
    ("", 1),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("kB", 1_000),
];

impl Size {
    /// Checks that this size is a valid `storage.cache`.
    ///
    /// # Errors
    /// Returns the rule that the size breaks.
    pub fn check_as_cache(self) -> Result<Self, ValueError> {
        if !(64 << 10..=1 << 40).contains(&self.0) {
            return Err(ValueError::CacheSize);
        }
        Ok(self)
    }
}

impl FromStr for Size {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let (number, unit) = number_and_unit(text);
        let unit = if matches!(unit.as_str(), "g" | "m" | "k") { unit + "ib" } else { unit };
        let factor = UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(&unit));
        let bytes = number.zip(factor).and_then(|(number, (_, factor))| number.checked_mul(*factor));
        bytes.map(Self).ok_or(ValueError::Size)
    }
}

impl fmt::Display for Size {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, factor) =
            UNITS.into_iter().find(|(_, factor)| self.0.is_multiple_of(*factor)).unwrap_or(("B", 1));
        write!(formatter, "{} {unit}", self.0 / factor)
    }
}

/// Splits text into its leading integer and the remaining unit, in lower case.
fn number_and_unit(text: &str) -> (Option<u64>, String) {
    let text = text.trim();
    let (number, unit) = text.split_at(
        text.find(|character: char| !character.is_ascii_digit() && character != '_').unwrap_or(text.len()),
    );
    (number.replace('_', "").parse().ok(), unit.trim().to_lowercase())
}

/// A serde visitor that accepts a string or an integer, and parses it with `FromStr`.
struct TextOrNumber<T>(&'static str, std::marker::PhantomData<T>);

impl<T: FromStr<Err = ValueError>> Visitor<'_> for TextOrNumber<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.0)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }
}

macro_rules! as_text {
    ($($type:ty: $form:literal),*) => {$(
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_any(TextOrNumber($form, std::marker::PhantomData))
            }
        }
    )*};
}

as_text!(Keep: "\"everything\", a time such as \"30 days\", or a number of blocks", Size: "a size such as \"512 MiB\"");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_settings_are_parsed_and_ambiguous_ones_are_rejected() {
        let days = |days: u64| Keep::Time(Span::from_ms(days * DAY_MS));
        let good = [
            (" Everything ", Keep::Everything),
            ("100_000", Keep::Blocks(100_000)),
            ("500 blocks", Keep::Blocks(500)),
            ("30 days", days(30)),
            ("30d", days(30)),
            ("2 Weeks", days(14)),
            ("6 months", days(186)),
            ("1 year", days(366)),
            ("90 min", Keep::Time(Span::from_ms(5_400_000))),
        ];
        for (text, keep) in good {
            assert_eq!((text.parse(), keep.to_string().parse()), (Ok(keep), Ok(keep)), "{text}");
        }
        for text in
            ["", "0", "0 days", "-5", "6m", "1M", "100,000", "100.000", "1.000 days", "10 GB", "5 all"]
        {
            assert!(text.parse::<Keep>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_small_retention_without_a_unit_warns_that_it_means_blocks() {
        let warnings = |text| toml::from_str::<StorageConfig>(text).unwrap().warnings().count();
        let written = ["keep = 30", "keep = '30'\nkeep_state = 7", "keep = '30 blocks'", "keep = 100000"];
        assert_eq!(written.map(warnings), [1, 2, 0, 0]);
    }

    #[test]
    fn sizes_are_parsed_with_or_without_a_unit_and_round_trip() {
        for (text, bytes) in
            [("512 MiB", 512 << 20), ("2gb", 2_000_000_000), ("1G", 1 << 30), ("70000", 70_000)]
        {
            assert_eq!((text.parse(), Size(bytes).to_string().parse()), (Ok(Size(bytes)), Ok(Size(bytes))));
        }
        assert!(["1.5 GB", "MiB", "5 days"].iter().all(|text| text.parse::<Size>().is_err()));
    }

    #[test]
    fn only_a_cache_above_the_memory_causes_a_warning() {
        let storage: StorageConfig = toml::from_str("cache = '2 GiB'").unwrap();
        assert_eq!(storage.cache_warning(2 << 30), None);
        let warning = storage.cache_warning(1 << 30).unwrap();
        assert!(warning.contains("is 2 GiB") && warning.contains("only 1024 MiB"), "{warning}");
    }

    #[test]
    fn pruning_needs_snapshots_and_a_cache_needs_its_unit() {
        let refused =
            |text: &str| toml::from_str::<Config>(text).unwrap().check().err().map(|error| error.to_string());
        assert_eq!(refused("storage.keep = 1000"), None);
        assert_eq!(refused("storage.keep_state = 1000\nsync.snapshot_every = 0"), None);
        assert!(refused("storage.keep = 1000\nsync.snapshot_every = 0").unwrap().contains("snapshot_every"));
        assert!(
            refused("storage.keep = '9 days'\nsync.full_history = true").unwrap().contains("full_history")
        );
        assert!(refused("storage.cache = 512").unwrap().contains("with a unit"));
    }
}
