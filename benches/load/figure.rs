//! Curves as SVG: how much there is, each step ten times the last, against requests a second.

use std::fmt::Write as _;

pub(crate) struct Line {
    /// Told by its dashes.
    pub(crate) whose: &'static str,
    /// Told by its colour.
    pub(crate) work: String,
    pub(crate) points: Vec<(f64, f64)>,
}

const WIDTH: f64 = 760.0;
const HEIGHT: f64 = 360.0;
/// Left of the curves, for numbers; and right of them, for names.
const MARGIN: f64 = 60.0;
const NAMES: f64 = 270.0;
const COLOURS: [&str; 8] =
    ["#1b6ca8", "#c0392b", "#2e8b57", "#8e44ad", "#d68910", "#16808a", "#7f5539", "#555555"];
const DASHES: [&str; 4] = ["none", "2 3", "8 4", "8 3 2 3"];

pub(crate) fn draw(of: &str, lines: &[Line]) -> String {
    let points = || lines.iter().flat_map(|line| &line.points);
    let most = points().map(|point| point.1).fold(1.0, f64::max);
    let first = points().map(|point| point.0).fold(f64::MAX, f64::min).log10();
    let last = points().map(|point| point.0).fold(1.0, f64::max).log10();
    let across = |size: f64| {
        let part = (size.log10() - first) / (last - first).max(f64::EPSILON);
        MARGIN + part * (WIDTH - MARGIN - NAMES)
    };
    let down = |rate: f64| HEIGHT - 40.0 - rate / most * (HEIGHT - 70.0);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" \
         font-family=\"sans-serif\" font-size=\"11\">\n\
         <rect width=\"{WIDTH}\" height=\"{HEIGHT}\" fill=\"white\"/>\n\
         <text x=\"{MARGIN}\" y=\"16\">Requests a second, by the number of {of}</text>\n"
    );
    for quarter in 0..=4 {
        let (rate, end) = (most * f64::from(quarter) / 4.0, WIDTH - NAMES);
        let y = down(rate);
        writeln!(svg, "<path d=\"M{MARGIN} {y:.1}H{end}\" stroke=\"#dddddd\"/>").unwrap();
        writeln!(svg, "<text x=\"8\" y=\"{:.1}\">{rate:.0}</text>", y + 4.0).unwrap();
    }
    let mut sizes: Vec<f64> = points().map(|point| point.0).collect();
    sizes.sort_by(f64::total_cmp);
    sizes.dedup();
    for size in sizes {
        let x = across(size);
        writeln!(svg, "<text x=\"{x:.1}\" y=\"{}\">{size}</text>", HEIGHT - 20.0).unwrap();
    }
    for (number, line) in lines.iter().enumerate() {
        let Line { whose, work, .. } = line;
        let works = lines[..number].iter().filter(|other| other.whose == *whose).count();
        let peers = lines[..number].iter().filter(|other| other.work == *work).count();
        let (colour, dashes) = (COLOURS[works % COLOURS.len()], DASHES[peers % DASHES.len()]);
        let pen = format!("fill=\"none\" stroke=\"{colour}\" stroke-dasharray=\"{dashes}\"");
        let places: Vec<_> = line
            .points
            .iter()
            .map(|(size, rate)| format!("{:.1},{:.1}", across(*size), down(*rate)))
            .collect();
        let places = places.join(" ");
        writeln!(svg, "<polyline points=\"{places}\" {pen}/>").unwrap();
        let (x, y) = (WIDTH - NAMES + 44.0, 40.0 + 16.0 * number as f64);
        writeln!(svg, "<path d=\"M{x} {y}m-30 -4h24\" {pen}/>").unwrap();
        writeln!(svg, "<text x=\"{x}\" y=\"{y}\">{whose}: {work}</text>").unwrap();
    }
    svg + "</svg>\n"
}
