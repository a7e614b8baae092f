//! Provides the macro that declares the chain rules, and the types in which a declaration describes a rule.
//!
//! The declarations themselves are in [`super::settings`].

use std::ops::RangeInclusive;

use super::{RuleError, Who};
use crate::fork::ForkName;

/// The description of a chain rule, from which the CLI derives its flag, parser, help and documentation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The rule's name, such as `block_gas`.
    pub key: &'static str,
    /// What the rule decides, as a phrase for help texts and tables.
    pub meaning: &'static str,
    /// The kind of the rule's values.
    pub unit: Unit,
    /// The values that an amendment may set, if the rule is numeric.
    pub range: Option<RangeInclusive<u64>>,
    /// How `synod init` sets the rule.
    pub flag: Flag,
}

impl Rule {
    /// Checks that a number is within the rule's range.
    ///
    /// # Errors
    /// Fails with [`RuleError::OutOfBounds`] if it is not.
    pub fn check_number(&self, number: u64) -> Result<(), RuleError> {
        match &self.range {
            Some(range) if !range.contains(&number) => {
                Err(RuleError::OutOfBounds { key: self.key, least: *range.start(), most: *range.end() })
            }
            _ => Ok(()),
        }
    }

    /// Returns the name of the flag with which `synod init` sets the rule, without the leading dashes.
    pub fn flag_name(&self) -> String {
        match self.flag {
            Flag::Value => self.key.replace('_', "-"),
            Flag::Off(_) => format!("no-{}", self.key.replace('_', "-")),
            Flag::Custom(name) => name.to_owned(),
        }
    }
}

/// The kind of a rule's values, which decides how the CLI reads and shows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// `true` or `false`.
    Switch,
    /// A [`Who`].
    Accounts,
    /// A [`ForkName`].
    Fork,
    /// A number of things.
    Count,
    /// An amount of gas.
    Gas,
    /// An amount of gas, or `none`.
    OptionalGas,
    /// A fee in wei per gas.
    Fee,
    /// A time in milliseconds.
    Millis,
    /// A size in bytes.
    Bytes,
}

/// The flag with which `synod init` sets a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flag {
    /// A flag that has the rule's name and takes a value, such as `--block-gas`.
    Value,
    /// A flag that turns the rule off, such as `--no-payment-names`. The field is the flag's help.
    Off(&'static str),
    /// A flag that does more than set the rule, and that the CLI therefore defines. The field is the flag's name.
    Custom(&'static str),
}

/// A rule's value in the text that members sign. The text is part of consensus.
pub(super) trait Value: Sized {
    fn to_text(self) -> String;
    fn from_text(text: &str) -> Option<Self>;
}

macro_rules! plain_values {
    ($($type:ty),*) => {$(
        impl Value for $type {
            fn to_text(self) -> String {
                self.to_string()
            }

            fn from_text(text: &str) -> Option<Self> {
                text.parse().ok()
            }
        }
    )*};
}

plain_values!(bool, u32, u64, Who);

impl Value for ForkName {
    fn to_text(self) -> String {
        self.to_string()
    }

    fn from_text(text: &str) -> Option<Self> {
        Self::from_name(text)
    }
}

impl Value for Option<u64> {
    fn to_text(self) -> String {
        self.map_or_else(|| "none".to_owned(), u64::to_text)
    }

    fn from_text(text: &str) -> Option<Self> {
        if text == "none" { Some(None) } else { u64::from_text(text).map(Some) }
    }
}

/// Generates `Setting`, `RULES`, and every function that has a case for each rule. `get` and `set` connect a rule to
/// its field in `Settings`.
macro_rules! chain_rules {
    ($($variant:ident($type:ty) {
        key: $key:literal,
        meaning: $meaning:literal,
        unit: $unit:expr,
        $(range: $range:expr,)?
        flag: $flag:expr,
        get: $get:expr,
        set: $set:expr,
    })*) => {
        /// One amendable chain rule, together with a value for it.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Setting {
            $(#[doc = $meaning] $variant($type),)*
        }

        /// The descriptions of all amendable chain rules, in the order of [`Settings::all`].
        pub static RULES: &[Rule] = &[$(Rule {
            key: $key,
            meaning: $meaning,
            unit: $unit,
            range: chain_rules!(@optional $($range)?),
            flag: $flag,
        }),*];

        impl Setting {
            /// Returns the rule's name, such as `block_gas`.
            pub fn key(self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $key,)*
                }
            }

            /// Returns the rule's value as text.
            pub fn value(self) -> String {
                match self {
                    $(Self::$variant(value) => value.to_text(),)*
                }
            }

            /// Parses a rule from the strings that [`Self::key`] and [`Self::value`] produce.
            pub fn parse(key: &str, value: &str) -> Option<Self> {
                match key {
                    $($key => Value::from_text(value).map(Self::$variant),)*
                    _ => None,
                }
            }
        }

        impl Settings {
            /// Returns every amendable chain rule with its value.
            pub fn all(&self) -> Vec<Setting> {
                vec![$({
                    let get: fn(&Self) -> $type = $get;
                    Setting::$variant(get(self))
                }),*]
            }

            /// Sets one rule without validating the value.
            pub fn set(&mut self, setting: Setting) {
                match setting {
                    $(Setting::$variant(value) => {
                        let set: fn(&mut Self, $type) = $set;
                        set(self, value);
                    })*
                }
            }
        }
    };
    (@optional) => { None };
    (@optional $range:expr) => { Some($range) };
}

pub(super) use chain_rules;
