//! Parses the log filter as users write it, such as `info`, `warning` or `info,synod_network=debug`.
//!
//! `tracing` treats every unknown word as a module name, so the typo `debgu` would disable all logging, even
//! of errors. This module rejects such words. A filter that names only modules still logs the warnings of all
//! other modules.

use tracing_subscriber::EnvFilter;

use super::LoggingError;

/// The default level.
const USUAL: &str = "info";
/// The log level of modules that the user's log filter does not name.
const OF_OTHERS: &str = "warn";
/// Alternative spellings of log levels that other programs use, each with the level that it means.
const OTHER_NAMES: [(&str, &str); 3] = [("warning", "warn"), ("err", "error"), ("none", "off")];
/// The crates whose bare name is accepted as a filter, which enables all of that crate's log lines.
const LIBRARIES: [&str; 7] = ["synod", "hyper", "jsonrpsee", "sled", "tokio", "tower", "yamux"];

/// Builds the `tracing` filter for the `log.level` setting.
///
/// # Errors
/// Fails with [`LoggingError::Level`] if the setting is invalid.
pub fn filter(level: &str) -> Result<EnvFilter, LoggingError> {
    let refuse = |problem| LoggingError::Level { level: level.to_owned(), problem };
    let directives = directives(level).map_err(refuse)?;
    // Gossip logs a warning for every message that it has sent before, although this is normal.
    let mut ours = vec!["libp2p_gossipsub=error"];
    if directives == USUAL {
        // The swarm's only line at this level is a bare peer id.
        ours.push("libp2p_swarm=warn");
    }
    // Of two directives with one target, the later one holds.
    EnvFilter::try_new(format!("{},{directives}", ours.join(","))).map_err(|error| refuse(error.to_string()))
}

/// Converts the user's filter to the directive syntax of `tracing`.
fn directives(text: &str) -> Result<String, String> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let mut directives = parts.map(directive).collect::<Result<Vec<_>, _>>()?;
    if directives.is_empty() {
        directives.push(USUAL.to_owned());
    } else if !directives.iter().any(|directive| parse_level(directive).is_some()) {
        directives.insert(0, OF_OTHERS.to_owned());
    }
    Ok(directives.join(","))
}

fn directive(part: &str) -> Result<String, String> {
    // Filters by span are passed to tracing unchanged.
    if part.contains(['[', ']', '{', '}']) {
        return Ok(part.to_owned());
    }
    let Some((target, given)) = part.split_once('=') else {
        return match parse_level(part) {
            Some(level) => Ok(level),
            None if is_module(part) => Ok(part.to_owned()),
            None => Err(unknown_level_message(part)),
        };
    };
    let target = target.trim();
    if target.is_empty()
        || !target.chars().all(|character| character.is_ascii_alphanumeric() || "_:-.".contains(character))
    {
        return Err(format!("{target:?} is not the name of a module"));
    }
    let level = parse_level(given.trim()).ok_or_else(|| unknown_level_message(given.trim()))?;
    Ok(format!("{target}={level}"))
}

fn unknown_level_message(word: &str) -> String {
    format!("{word:?} is not a level; the levels are error, warn, info, debug, trace and off")
}

fn parse_level(word: &str) -> Option<String> {
    let word = word.to_ascii_lowercase();
    let word =
        OTHER_NAMES.iter().find(|(other, _)| *other == word).map_or(word, |(_, ours)| (*ours).to_owned());
    let is_known = ["error", "warn", "info", "debug", "trace", "off"].contains(&word.as_str());
    // tracing also accepts numbers, from 0 (off) to 5 (trace).
    let is_number = matches!(word.as_bytes(), [b'0'..=b'5']);
    (is_known || is_number).then_some(word)
}

fn is_module(word: &str) -> bool {
    let is_name =
        word.chars().all(|character| character.is_ascii_alphanumeric() || "_:-".contains(character));
    is_name && (word.contains('_') || word.contains("::") || LIBRARIES.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn level_names_are_normalised_for_case_spaces_and_aliases() {
        for (written, read) in [
            ("info", "info"),
            ("Warning", "warn"),
            (" debug ", "debug"),
            ("", "info"),
            (" , ", "info"),
            ("off", "off"),
            ("3", "3"),
            ("info, synod_network = DEBUG,", "info,synod_network=debug"),
            ("sled=warning,err", "sled=warn,error"),
            ("info,[start{height=3}]=trace", "info,[start{height=3}]=trace"),
        ] {
            assert_eq!(directives(written).as_deref(), Ok(read), "{written:?}");
            assert!(filter(written).is_ok(), "{written:?}");
        }
    }

    #[test]
    fn a_filter_for_one_module_does_not_silence_the_others() {
        for (written, read) in [
            ("synod_network=debug", "warn,synod_network=debug"),
            ("synod", "warn,synod"),
            ("libp2p_swarm", "warn,libp2p_swarm"),
        ] {
            assert_eq!(directives(written).as_deref(), Ok(read), "{written:?}");
        }
    }

    #[test]
    fn an_unknown_level_is_rejected_with_the_list_of_valid_levels() {
        for wrong in
            ["debgu", "verbose", "info synod=debug", "info;synod=debug", "synod=loud", "6", "=info", "synod="]
        {
            let refused = filter(wrong).expect_err(wrong).to_string();
            assert!(refused.contains("log level") && refused.contains("info"), "{refused}");
        }
    }
}
