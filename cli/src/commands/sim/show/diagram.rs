//! Renders a story (the events of a scene or simulator run) as an SVG sequence diagram. A message is drawn at
//! the step where it arrives, is lost or is delayed.

use synod_sim::scene::{Act, Event, Kind, Step, Story};

use super::wrap_lines;
use crate::output::escape_line;

/// The assumed width of a character, in pixels. The estimate is generous, because the reader's fonts are
/// unknown.
const LETTER: usize = 7;
const LINE: usize = 16;
const MARGIN: usize = 16;
const LEAST_WIDTH: usize = 760;
const LEAST_COLUMN: usize = 170;

const STYLE: &str = "\
svg{font:12.5px system-ui,sans-serif}text{fill:#1c2330}.paper{fill:#fff}.title{font-size:17px;font-weight:600}\
.name{font-weight:600}.life{stroke:#c6ccd6}.band{fill:#eef1f6}.act{fill:#fff;stroke:#8a94a6}.write{fill:#fdf1d3}\
.decide{fill:#cdeed8}.object{fill:#fbdcd9}.arrow{stroke:#2857b8;fill:#2857b8;stroke-width:1.5}\
.lost{stroke:#c0362c;fill:#c0362c;stroke-width:1.5}.broken{stroke-dasharray:5 4}\
@media(prefers-color-scheme:dark){text{fill:#e4e8ef}.paper,.act{fill:#12161d}.life{stroke:#3c4554}.band{fill:#222936}\
.write{fill:#493b17}.decide{fill:#1b4a2e}.object{fill:#5c2420}.arrow{stroke:#86aefc;fill:#86aefc}\
.lost{stroke:#ff8b80;fill:#ff8b80}}";

/// The events that share one row of the diagram: one message with several recipients, or the same action by
/// several members.
struct Row<'a> {
    event: &'a Event,
    from: Vec<usize>,
    to: Vec<usize>,
}

struct Canvas {
    shapes: String,
    width: usize,
    column: usize,
    y: usize,
}

pub(super) fn draw(story: &Story) -> String {
    let most = story.acts.iter().map(|act| act.cast.len()).max().unwrap_or(1);
    let width = LEAST_WIDTH.max(most * LEAST_COLUMN + 2 * MARGIN);
    let mut canvas = Canvas { shapes: String::new(), width, column: 0, y: MARGIN };
    for line in wrap_lines(&story.title, (width - 2 * MARGIN) / 10) {
        canvas.draw_text("title", MARGIN, "start", &line);
        canvas.y += LINE + 6;
    }
    story.acts.iter().for_each(|act| canvas.draw_act(act));
    canvas.draw_caption_band(&if story.unmet.is_empty() {
        story.shows.clone()
    } else {
        story.unmet.join("; ")
    });
    let height = canvas.y + MARGIN;
    let title = escape_xml(&story.title);
    let shapes = canvas.shapes;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" role=\"img\">\n<title>{title}</title>\n<style>{STYLE}</style>\n\
         <rect class=\"paper\" width=\"{width}\" height=\"{height}\"/>\n{shapes}</svg>\n"
    )
}

/// Escapes text for XML. U+FFFE and U+FFFF cannot be represented in XML, so they are replaced.
fn escape_xml(text: &str) -> String {
    let text = escape_line(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

/// Groups the events of one simulation step into rows of the sequence diagram. Scripted actions such as
/// crashes come first, then messages, and then their effects, such as disk writes.
fn rows(step: &Step) -> Vec<Row<'_>> {
    let mut rows: Vec<Row<'_>> = Vec::new();
    for event in step.events.iter().filter(|event| !matches!(event.kind, Kind::Send | Kind::Know)) {
        let (from, to) = match event.peer {
            Some(peer) if event.kind == Kind::Receive => (peer, Some(event.member)),
            peer => (event.member, peer),
        };
        let is_alike = |row: &&mut Row<'_>| {
            (row.event.kind, &row.event.text) == (event.kind, &event.text)
                && (to.is_none() || row.from == [from])
        };
        match rows.iter_mut().find(is_alike) {
            Some(row) if to.is_none() => row.from.push(from),
            Some(row) => row.to.extend(to),
            None => rows.push(Row { event, from: vec![from], to: Vec::from_iter(to) }),
        }
    }
    rows.sort_by_key(|row| (row.event.kind != Kind::Act, row.to.is_empty()));
    rows
}

impl Canvas {
    fn x(&self, member: usize) -> usize {
        MARGIN + member * self.column + self.column / 2
    }

    fn draw_text(&mut self, class: &str, x: usize, anchor: &str, text: &str) {
        let y = self.y + 12;
        let text = escape_xml(text);
        let class = if class.is_empty() { String::new() } else { format!(" class=\"{class}\"") };
        self.shapes += &format!("<text{class} x=\"{x}\" y=\"{y}\" text-anchor=\"{anchor}\">{text}</text>\n");
    }

    fn draw_rectangle(&mut self, class: &str, x: usize, width: usize, height: usize) {
        let y = self.y;
        self.shapes += &format!(
            "<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"4\"/>\n"
        );
    }

    fn draw_act(&mut self, act: &Act) {
        self.column = (self.width - 2 * MARGIN) / act.cast.len();
        self.y += 8;
        for (member, name) in act.cast.iter().enumerate() {
            self.draw_text("name", self.x(member), "middle", name);
        }
        self.y += LINE + 4;
        let top = self.y;
        let behind = self.shapes.len();
        self.y += 6;
        for step in &act.steps {
            self.draw_caption_band(&step.note);
            for row in rows(step) {
                if row.to.is_empty() { self.draw_boxes(&row) } else { self.draw_arrows(&row) }
            }
        }
        let lines: String =
            (0..act.cast.len()).map(|at| format!("M{} {top}V{}", self.x(at), self.y)).collect();
        self.shapes.insert_str(behind, &format!("<path class=\"life\" d=\"{lines}\"/>\n"));
        self.draw_caption_band(&format!("Result: {}", act.result));
    }

    /// Draws a caption on a shaded band across the full width of the diagram.
    fn draw_caption_band(&mut self, text: &str) {
        let lines = wrap_lines(text, (self.width - 3 * MARGIN) / LETTER);
        if lines.is_empty() {
            return;
        }
        self.draw_rectangle("band", MARGIN, self.width - 2 * MARGIN, lines.len() * LINE + 8);
        self.y += 4;
        for line in lines {
            self.draw_text("", MARGIN + 8, "start", &line);
            self.y += LINE;
        }
        self.y += 10;
    }

    fn draw_boxes(&mut self, row: &Row<'_>) {
        let (class, before) = match row.event.kind {
            Kind::Write => ("write", "disk: "),
            Kind::Decide => ("decide", ""),
            Kind::Object => ("object", ""),
            _ => ("act", ""),
        };
        let lines = wrap_lines(&format!("{before}{}", row.event.text), (self.column - 14) / LETTER);
        let width = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0) * LETTER + 10;
        let top = self.y;
        for member in &row.from {
            self.y = top;
            self.draw_rectangle(class, self.x(*member) - width / 2, width, lines.len() * LINE + 6);
            self.y += 3;
            for line in &lines {
                self.draw_text("", self.x(*member), "middle", line);
                self.y += LINE;
            }
        }
        self.y += 9;
    }

    fn draw_arrows(&mut self, row: &Row<'_>) {
        let (class, dashes, outcome) = match row.event.kind {
            Kind::Lose => ("lost", " broken", " is lost"),
            Kind::Delay => ("arrow", " broken", " is delayed"),
            _ => ("arrow", "", ""),
        };
        let from = self.x(row.from[0]);
        let ends: Vec<usize> = row.to.iter().map(|to| self.x(*to)).collect();
        let left = ends.iter().copied().fold(from, usize::min);
        for line in wrap_lines(&format!("{}{outcome}", row.event.text), (self.width - 2 * MARGIN) / LETTER) {
            let width = line.chars().count() * LETTER;
            let x = (left + 8).min(self.width - MARGIN - width);
            self.draw_rectangle("paper", x, width, LINE);
            self.draw_text("", x, "start", &line);
            self.y += LINE;
        }
        let y = self.y + 5;
        self.shapes += &format!("<circle class=\"{class}\" cx=\"{from}\" cy=\"{y}\" r=\"3\"/>\n");
        for end in ends {
            // A message that does not arrive stops short of its receiver.
            let gap = if outcome.is_empty() { 1 } else { 30 };
            let (x, back) = if end > from { (end - gap, -8) } else { (end + gap, 8) };
            let head = match row.event.kind {
                Kind::Lose => format!("M{x} {y}m-4-4l8 8m0-8l-8 8"),
                _ => format!("M{x} {y}l{back} -3v6z"),
            };
            self.shapes += &format!("<path class=\"{class}{dashes}\" d=\"M{from} {y}H{x}\"/>");
            self.shapes += &format!("<path class=\"{class}\" d=\"{head}\"/>\n");
        }
        self.y += 14;
    }
}
