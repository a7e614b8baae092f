//! Escapes log output, so that names and text from peers can neither forge log lines nor send escape codes to
//! the reader's terminal.

use std::fmt;
use std::io::{self, Write};

use synod_files::escape::{escape_json, escape_line};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};

/// Formats the message and the fields of a text line as usual, and escapes them.
#[derive(Debug)]
pub(super) struct Fields;

impl<'writer> FormatFields<'writer> for Fields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escape_line(&text))
    }
}

/// A writer that escapes control characters in JSON log lines. Each write must be one whole line.
#[derive(Debug)]
pub(super) struct Json<W>(pub(super) W);

impl<W: Write> Write for Json<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.write_all(escape_json(&String::from_utf8_lossy(line)).as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::fmt::Subscriber;

    use super::*;

    const NAME: &str = "दिल्ली\nINFO forged \u{1b}[2J\u{9b}\u{202e}";

    fn log() {
        tracing::info!(name = %NAME, "{NAME} is up");
    }

    #[test]
    fn newlines_and_escape_codes_in_logged_values_are_escaped() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let open = || std::fs::File::options().append(true).open(file.path()).unwrap();
        let text = Subscriber::builder().with_ansi(false).fmt_fields(Fields).with_writer(open());
        tracing::subscriber::with_default(text.finish(), log);
        let json = Subscriber::builder().json().with_writer(std::sync::Mutex::new(Json(open())));
        tracing::subscriber::with_default(json.finish(), log);

        let written = std::fs::read_to_string(file.path()).unwrap();
        let lines: Vec<&str> = written.lines().collect();
        assert!(lines.len() == 2 && !written.contains(['\u{1b}', '\u{9b}', '\u{202e}']), "{written}");
        assert!(lines[0].contains("name=दिल्ली\\nINFO forged"), "{written}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(lines[1]).unwrap()["fields"]["name"], NAME);
    }
}
