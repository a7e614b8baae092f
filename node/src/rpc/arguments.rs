//! Declares the parameters of RPC methods, and parses a call's positional parameters in order.
//!
//! An error names the parameter and its expected format, both taken from the method table. It never echoes
//! the value, which might be an accidentally pasted key (RPC-6).

use std::fmt;
use std::slice::Iter;

use alloy_primitives::hex;
use jsonrpsee::types::Params;
use jsonrpsee::types::params::ParamsSequence;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Deserializer};
use synod_api::types::{ApiError, ErrorCode, text};
use synod_types::{Address, TransactionId};

/// The declaration of one parameter of an RPC method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parameter {
    /// The parameter's name.
    pub name: &'static str,
    /// The parameter's expected format.
    pub form: Form,
    /// True if the parameter may be omitted or `null`.
    pub optional: bool,
}

/// The expected format of an RPC parameter, for error messages and the manual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// A description that completes the sentence "the parameter must be …".
    Phrase(&'static str),
    /// A number from 1 to `most`.
    Count {
        /// The largest allowed value.
        most: u32,
        /// The value used if the parameter is omitted.
        default: Option<u32>,
    },
}

impl Parameter {
    /// Declares a required parameter. `form` completes the sentence "the parameter must be …".
    pub(super) const fn new(name: &'static str, form: &'static str) -> Self {
        Self { name, form: Form::Phrase(form), optional: false }
    }

    /// Declares a numeric parameter from 1 to `most`, which is optional if it has a default.
    pub(super) const fn count(name: &'static str, most: u32, default: Option<u32>) -> Self {
        Self { name, form: Form::Count { most, default }, optional: default.is_some() }
    }

    /// Makes the parameter optional.
    pub(super) const fn optional(self) -> Self {
        Self { optional: true, ..self }
    }

    fn malformed_error(&self) -> ApiError {
        ApiError::new(ErrorCode::Malformed, format!("the parameter {} must be {}", self.name, self.form))
    }
}

impl fmt::Display for Form {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Phrase(phrase) => formatter.write_str(phrase),
            Self::Count { most, .. } => write!(formatter, "a number from 1 to {most}"),
        }
    }
}

/// A parser for the parameters of one call. A method handler reads each declared parameter in order, and then
/// calls [`Arguments::ensure_no_more`].
pub(super) struct Arguments<'a> {
    /// The parameter values that the caller sent, or `None` if there are none.
    given: Option<ParamsSequence<'a>>,
    /// The declarations of the parameters that have not been read yet.
    expected: Iter<'static, Parameter>,
}

impl<'a> Arguments<'a> {
    pub(super) fn parse(params: &'a Params<'_>, expected: &'static [Parameter]) -> Result<Self, ApiError> {
        if params.is_object() {
            return Err(ApiError::new(ErrorCode::Malformed, "parameters are given by position, in an array"));
        }
        // jsonrpsee recognises an empty list only without spaces in it.
        let is_empty = |text: &str| {
            text.trim()
                .strip_prefix('[')
                .and_then(|rest| rest.strip_suffix(']'))
                .is_some_and(|rest| rest.trim().is_empty())
        };
        let has_none = params.as_str().is_none_or(is_empty);
        Ok(Self { given: (!has_none).then(|| params.sequence()), expected: expected.iter() })
    }

    /// Reads the next parameter, which must be present.
    pub(super) fn required<T: DeserializeOwned>(&mut self) -> Result<T, ApiError> {
        let parameter = self.next_expected();
        let next = self.given.as_mut().and_then(|given| given.next::<T>().ok());
        next.ok_or_else(|| parameter.malformed_error())
    }

    /// Reads the next parameter. Returns `None` if it is absent or `null`.
    pub(super) fn optional<T: DeserializeOwned>(&mut self) -> Result<Option<T>, ApiError> {
        let parameter = self.next_expected();
        self.next_given(parameter)
    }

    /// Reads the next parameter, which must be declared as a [`Form::Count`], and checks its range.
    pub(super) fn next_count(&mut self) -> Result<u32, ApiError> {
        let parameter = self.next_expected();
        let Form::Count { most, default } = parameter.form else {
            panic!("{} is not a count", parameter.name);
        };
        let given: Option<u64> = self.next_given(parameter)?;
        let count = given.or(default.map(u64::from)).ok_or_else(|| parameter.malformed_error())?;
        let count = u32::try_from(count).ok().filter(|count| (1..=most).contains(count));
        count.ok_or_else(|| {
            let sentence = format!("{} must be from 1 to {most}", parameter.name);
            ApiError::new(ErrorCode::LimitExceeded, sentence).hint("ask for the rest in further calls")
        })
    }

    /// Fails if the caller sent more parameters than the method takes.
    pub(super) fn ensure_no_more(mut self) -> Result<(), ApiError> {
        match self.given.as_mut().map_or(Ok(None), ParamsSequence::optional_next::<IgnoredAny>) {
            Ok(None) => Ok(()),
            _ => Err(ApiError::new(ErrorCode::Malformed, "more parameters than this method takes")),
        }
    }

    pub(super) fn address(&mut self) -> Result<Address, ApiError> {
        self.required::<AddressArgument>().map(|argument| argument.0)
    }

    pub(super) fn optional_address(&mut self) -> Result<Option<Address>, ApiError> {
        Ok(self.optional::<AddressArgument>()?.map(|argument| argument.0))
    }

    pub(super) fn transaction_id(&mut self) -> Result<TransactionId, ApiError> {
        self.required::<IdArgument>().map(|id| id.0)
    }

    pub(super) fn exact_number(&mut self) -> Result<u64, ApiError> {
        self.required::<ExactArgument>().map(|number| number.0)
    }

    /// Reads the next parameter as hex-encoded bytes.
    pub(super) fn bytes(&mut self) -> Result<Vec<u8>, ApiError> {
        let parameter = self.next_expected();
        let hex: Option<String> = self.next_given(parameter)?;
        hex.and_then(|hex| hex::decode(hex).ok()).ok_or_else(|| parameter.malformed_error())
    }

    fn next_given<T: DeserializeOwned>(&mut self, parameter: &Parameter) -> Result<Option<T>, ApiError> {
        let next = self.given.as_mut().map_or(Ok(None), ParamsSequence::optional_next::<T>);
        next.map_err(|_| parameter.malformed_error())
    }

    fn next_expected(&mut self) -> &'static Parameter {
        self.expected.next().expect("a method reads no more than its row has")
    }
}

#[derive(Deserialize)]
struct AddressArgument(#[serde(with = "text::checksummed")] Address);

struct IdArgument(TransactionId);

impl<'de> Deserialize<'de> for IdArgument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        text::deserialize(deserializer).map(Self)
    }
}

#[derive(Deserialize)]
struct ExactArgument(#[serde(with = "text::exact")] u64);

#[cfg(test)]
mod tests {
    use super::*;

    const A_NUMBER: Parameter = Parameter::new("a", "a number");
    const FOUR: &[Parameter] = &[A_NUMBER, A_NUMBER, A_NUMBER, A_NUMBER];

    #[test]
    fn parameters_are_read_by_position_and_surplus_ones_are_rejected() {
        let params = Params::new(Some("[5, null, \"0x5aaeb6053f3e94c9b9a09f33669435e7ef1beaed\"]"));
        let mut arguments = Arguments::parse(&params, FOUR).unwrap();
        assert_eq!(arguments.exact_number().unwrap(), 5);
        assert_eq!(arguments.optional::<u64>().unwrap(), None);
        arguments.address().unwrap();
        assert_eq!(arguments.optional::<u64>().unwrap(), None);
        arguments.ensure_no_more().unwrap();
        let params = Params::new(Some("[5, 6]"));
        let mut arguments = Arguments::parse(&params, FOUR).unwrap();
        arguments.exact_number().unwrap();
        assert!(arguments.ensure_no_more().is_err());
    }

    #[test]
    fn whitespace_in_a_parameter_list_is_ignored() {
        for text in [None, Some("[]"), Some("[ ]"), Some(" [\n\t] ")] {
            let params = Params::new(text);
            let arguments = || Arguments::parse(&params, FOUR).unwrap();
            arguments().ensure_no_more().unwrap();
            assert_eq!(arguments().optional::<u64>().unwrap(), None);
            assert!(arguments().exact_number().is_err());
        }
        for text in ["[ 5 ]", "[5 ]", "[\n5\n]"] {
            let params = Params::new(Some(text));
            let mut arguments = Arguments::parse(&params, FOUR).unwrap();
            assert_eq!(arguments.exact_number().unwrap(), 5, "{text:?}");
            arguments.ensure_no_more().unwrap();
        }
    }

    #[test]
    fn a_count_outside_its_range_is_rejected() {
        const OPTIONAL: &[Parameter] = &[Parameter::count("limit", 1_000, Some(50))];
        const REQUIRED: &[Parameter] = &[Parameter::count("count", 2_000, None)];
        let count =
            |text, parameters| Arguments::parse(&Params::new(Some(text)), parameters).unwrap().next_count();
        assert_eq!((count("[]", OPTIONAL), count("[null]", OPTIONAL)), (Ok(50), Ok(50)));
        assert_eq!((count("[1]", REQUIRED), count("[2000]", REQUIRED)), (Ok(1), Ok(2_000)));
        for (text, code) in [
            ("[0]", ErrorCode::LimitExceeded),
            ("[2001]", ErrorCode::LimitExceeded),
            ("[4294967297]", ErrorCode::LimitExceeded),
            ("[]", ErrorCode::Malformed),
            ("[-1]", ErrorCode::Malformed),
        ] {
            let refusal = count(text, REQUIRED).unwrap_err();
            assert_eq!(refusal.code, code, "{text}");
            assert!(refusal.message.contains("count") && refusal.message.contains("1 to 2000"), "{refusal}");
        }
    }

    #[test]
    fn rpc_6_errors_never_echo_the_parameters() {
        for text in ["[\"hunter2\"]", "[{\"hunter2\": 1}]", "{\"a\": \"hunter2\"}", "[]", "[[\"hunter2\"", ""]
        {
            let params = Params::new(Some(text));
            let refused = Arguments::parse(&params, FOUR).and_then(|mut arguments| arguments.address());
            let refusal = refused.unwrap_err();
            assert_eq!(refusal.code, ErrorCode::Malformed);
            assert!(!format!("{refusal:?}").contains("hunter2"), "{refusal:?}");
        }
    }
}
