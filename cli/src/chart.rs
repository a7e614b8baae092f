//! Draws an SVG chart that compares the throughput and the time to finality of several orderings (consensus
//! protocols) at each load level.
//!
//! The chart has two panels with logarithmic scales, and a colour for each ordering. It adapts to light and
//! dark themes.

use std::fmt::Write as _;

use crate::output_file::OutputKind;

/// The labels of a chart.
pub(crate) struct ChartLabels {
    /// The plural noun for what the chart's throughput counts, such as "transfers".
    pub(crate) things: &'static str,
    /// The label of the horizontal axis, such as "payloads in flight".
    pub(crate) steps: &'static str,
}

/// The measurements of one consensus protocol.
pub(crate) struct Series {
    pub(crate) name: String,
    pub(crate) points: Vec<Point>,
}

/// The throughput and latency measured at one load level.
pub(crate) struct Point {
    pub(crate) step: u32,
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
}

/// The line colours, chosen so that colour-blind readers can distinguish them on light and dark backgrounds.
const COLOURS: [&str; 6] = ["#0079c1", "#d9650f", "#00a076", "#c25f9a", "#8a7a00", "#5aa7d6"];
const WIDTH: f64 = 960.0;
const HEIGHT: f64 = 440.0;
const TOP: f64 = 56.0;
const BOTTOM: f64 = 330.0;
/// The x coordinate of each panel's left edge.
const LEFT: [f64; 2] = [80.0, 570.0];
const PANEL: f64 = 360.0;

/// The position and axis scales of one panel of the chart.
struct Panel {
    left: f64,
    steps: Vec<u32>,
    /// The vertical axis runs from `10^low` to `10^high`.
    low: i32,
    high: i32,
}

const STYLE: &str = "<style>text{fill:#222}.axis{stroke:#222;fill:none}.grid{stroke:#8884;fill:none}\
                     @media (prefers-color-scheme:dark){text{fill:#ddd}.axis{stroke:#ddd}}</style>";

/// The file that `--svg` names.
pub(crate) const FILE: OutputKind = OutputKind {
    flag: "--svg",
    name: "a chart of synod",
    is_own: |text| text.starts_with("<svg ") && text.contains(STYLE),
};

/// Renders the chart as an SVG document.
pub(crate) fn draw(series: &[Series], words: &ChartLabels) -> String {
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" font-family=\"sans-serif\" font-size=\"13\">\n\
         {STYLE}\n"
    );
    let rates = |point: &Point| vec![point.per_second];
    let times = |point: &Point| vec![point.p50_ms, point.p99_ms];
    let panel = Panel::new(LEFT[0], series, rates);
    let ChartLabels { things, steps } = words;
    panel.draw_frame(&mut svg, &format!("Final {things} per second"), &format!("{things}/s"), steps);
    for (curve, colour) in series.iter().zip(COLOURS.iter().cycle()) {
        panel.draw_curve(&mut svg, curve, colour, "", |point| point.per_second);
    }
    let panel = Panel::new(LEFT[1], series, times);
    panel.draw_frame(&mut svg, "Time until final (solid: p50, dashed: p99)", "milliseconds", steps);
    for (curve, colour) in series.iter().zip(COLOURS.iter().cycle()) {
        panel.draw_curve(&mut svg, curve, colour, "", |point| point.p50_ms);
        panel.draw_curve(&mut svg, curve, colour, " stroke-dasharray=\"5 4\"", |point| point.p99_ms);
    }
    draw_legend(&mut svg, series);
    svg + "</svg>\n"
}

fn draw_legend(svg: &mut String, series: &[Series]) {
    for (number, (curve, colour)) in series.iter().zip(COLOURS.iter().cycle()).enumerate() {
        let x = LEFT[0] + 220.0 * (number % 4) as f64;
        let y = 395.0 + 22.0 * (number / 4) as f64;
        let _ = writeln!(
            svg,
            "<rect x=\"{x}\" y=\"{}\" width=\"14\" height=\"14\" fill=\"{colour}\"/><text x=\"{}\" y=\"{y}\">{}</text>",
            y - 12.0,
            x + 20.0,
            curve.name
        );
    }
}

impl Panel {
    fn new(left: f64, series: &[Series], values: impl Fn(&Point) -> Vec<f64>) -> Self {
        let points = || series.iter().flat_map(|curve| &curve.points);
        let mut steps: Vec<u32> = points().map(|point| point.step).collect();
        steps.sort_unstable();
        steps.dedup();
        let shown = points().flat_map(values).filter(|value| *value > 0.0);
        let (least, most) = shown
            .fold((f64::MAX, f64::MIN_POSITIVE), |(least, most), value| (least.min(value), most.max(value)));
        let low = least.min(most).log10().floor() as i32;
        Self { left, steps, low, high: (most.log10().ceil() as i32).max(low + 1) }
    }

    /// Returns the x coordinate of a load level. Levels are evenly spaced, regardless of their values.
    fn x(&self, step: u32) -> f64 {
        let at = self.steps.iter().position(|level| *level == step).unwrap_or_default();
        self.left + PANEL * (at as f64 + 0.5) / self.steps.len().max(1) as f64
    }

    fn y(&self, value: f64) -> f64 {
        let share = (value.log10() - f64::from(self.low)) / f64::from(self.high - self.low);
        BOTTOM - (BOTTOM - TOP) * share.clamp(0.0, 1.0)
    }

    fn draw_frame(&self, svg: &mut String, title: &str, unit: &str, steps: &str) {
        let left = self.left;
        let right = self.left + PANEL;
        let middle = self.left + PANEL / 2.0;
        let _ = writeln!(
            svg,
            "<text x=\"{middle}\" y=\"28\" text-anchor=\"middle\" font-size=\"15\">{title}</text>"
        );
        for power in self.low..=self.high {
            let value = 10f64.powi(power);
            let y = self.y(10f64.powi(power));
            let label = if value >= 1e3 { format!("{}k", value / 1e3) } else { format!("{value}") };
            let _ = writeln!(
                svg,
                "<path class=\"grid\" d=\"M{left} {y:.1}H{right}\"/><text x=\"{}\" y=\"{:.1}\" text-anchor=\"end\">{label}</text>",
                left - 8.0,
                y + 4.0
            );
        }
        for number in &self.steps {
            let x = self.x(*number);
            let _ = writeln!(
                svg,
                "<text x=\"{x:.1}\" y=\"{}\" text-anchor=\"middle\">{number}</text>",
                BOTTOM + 18.0
            );
        }
        let _ = writeln!(
            svg,
            "<path class=\"axis\" d=\"M{left} {TOP}V{BOTTOM}H{right}\"/>\
             <text x=\"{middle}\" y=\"{}\" text-anchor=\"middle\">{steps}</text>\
             <text x=\"{}\" y=\"{}\" text-anchor=\"start\">{unit}</text>",
            BOTTOM + 38.0,
            left - 60.0,
            TOP - 12.0
        );
    }

    fn draw_curve(
        &self,
        svg: &mut String,
        curve: &Series,
        colour: &str,
        dash: &str,
        value: fn(&Point) -> f64,
    ) {
        let known: Vec<(f64, f64)> = curve
            .points
            .iter()
            .filter(|point| value(point) > 0.0)
            .map(|point| (self.x(point.step), self.y(value(point))))
            .collect();
        let path: Vec<String> = known.iter().map(|(x, y)| format!("{x:.1},{y:.1}")).collect();
        let _ = writeln!(
            svg,
            "<polyline points=\"{}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\"{dash}/>",
            path.join(" ")
        );
        for (x, y) in known {
            let _ = writeln!(svg, "<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"3.5\" fill=\"{colour}\"/>");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(step: u32, per_second: f64) -> Point {
        Point { step, per_second, p50_ms: 1.0, p99_ms: 10.0 }
    }

    #[test]
    fn higher_values_are_drawn_higher_and_unmeasured_points_are_omitted() {
        let points = vec![point(1, 900.0), point(64, 0.0), point(256, 90_000.0)];
        let series = [Series { name: "pbft, 4 members".to_owned(), points }];
        let panel = Panel::new(0.0, &series, |point| vec![point.per_second]);
        assert_eq!((panel.low, panel.high), (2, 5));
        assert!(panel.y(90_000.0) < panel.y(900.0), "upwards is less");
        assert!(panel.x(1) < panel.x(64) && panel.x(64) < panel.x(256));
        let svg = draw(&series, &ChartLabels { things: "payloads", steps: "payloads in flight" });
        assert_eq!(svg.matches("<polyline").count(), 3, "{svg}");
        assert_eq!(svg.matches("<circle").count(), 2 + 3 + 3, "{svg}");
        assert!(svg.contains("pbft, 4 members") && svg.contains("payloads in flight"), "{svg}");
    }
}
