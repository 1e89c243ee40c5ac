//! Turns the rows' times into the table of features or the table of growth.

use crate::table::{self, number};

/// One server's result for one row at one size.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Cell {
    /// The median time.
    Milliseconds(f64),
    /// The server does not have the feature.
    Absent,
    /// A request or a check failed, so there is no time.
    Failed,
}

/// The results of one row.
pub(super) struct Line {
    pub(super) title: String,
    pub(super) unit: String,
    /// Each size with a cell for each server, Strongroom's first. A row without sizes has one.
    pub(super) sizes: Vec<(usize, Vec<Cell>)>,
}

impl Cell {
    fn time(self) -> Option<f64> {
        match self {
            Self::Milliseconds(time) => Some(time),
            Self::Absent | Self::Failed => None,
        }
    }
}

impl Line {
    fn ratios(&self) -> impl Iterator<Item = f64> {
        self.sizes.iter().filter_map(|(_, cells)| ratio(cells))
    }

    fn input(&self) -> String {
        match self.sizes.as_slice() {
            [(small, _), (large, _)] => {
                format!("{}; {} {}", count(*small), count(*large), self.unit)
            }
            _ => String::new(),
        }
    }

    /// Returns by what factor a server's time grows from the first size to the second.
    fn growth(&self, server: usize) -> Option<f64> {
        Some(self.sizes.get(1)?.1[server].time()? / self.sizes[0].1[server].time()?)
    }
}

/// Prints the rows with the lowest ratio first.
pub(super) fn print_comparison(lines: &mut [Line]) {
    let lowest = |line: &Line| line.ratios().fold(f64::INFINITY, f64::min);
    lines.sort_by(|left, right| lowest(left).total_cmp(&lowest(right)));
    let ratios: Vec<_> = lines.iter().flat_map(Line::ratios).collect();
    let below = |bound| ratios.iter().filter(|ratio| **ratio < bound).count();
    if let Some(median) = table::median(ratios.clone()) {
        let (all, two, one) = (ratios.len(), below(2.0), below(1.0));
        println!("The median of {all} ratios is {median:.1}. Below 2: {two}. Below 1: {one}.\n");
    }
    let titles = ["Operation", "Small; large input", "Small, ms", "Ratio", "Large, ms", "Ratio"];
    table::print_header(&titles.map(str::to_owned));
    for line in lines {
        let mut row = vec![line.title.clone(), line.input()];
        for (_, cells) in &line.sizes {
            row.extend([times(cells), ratio(cells).map_or_else(|| "-".to_owned(), number)]);
        }
        row.resize(titles.len(), String::new());
        table::print_row(&row);
    }
}

/// Prints the rows whose time grows most first.
pub(super) fn print_growth(lines: &mut [Line]) {
    let growth = |line: &Line| line.growth(0).unwrap_or(f64::INFINITY);
    lines.sort_by(|left, right| growth(right).total_cmp(&growth(left)));
    let titles = ["Operation", "Usual; tenfold input", "Usual, ms", "Tenfold, ms", "Factor"];
    table::print_header(&titles.map(str::to_owned));
    for line in lines {
        let mut row = vec![line.title.clone(), line.input()];
        row.extend(line.sizes.iter().map(|(_, cells)| times(cells)));
        let factor = |server| line.growth(server).map_or_else(|| "-".to_owned(), number);
        row.push((0..line.sizes[0].1.len()).map(factor).collect::<Vec<_>>().join(" / "));
        table::print_row(&row);
    }
}

/// Returns the faster peer's time divided by Strongroom's. A peer that failed might have been the
/// faster one, so then there is no ratio.
pub(super) fn ratio(cells: &[Cell]) -> Option<f64> {
    let fastest_peer = cells[1..].iter().filter_map(|cell| cell.time()).reduce(f64::min)?;
    (!cells.contains(&Cell::Failed)).then_some(fastest_peer / cells[0].time()?)
}

pub(super) fn times(cells: &[Cell]) -> String {
    let text = |cell: &Cell| match cell {
        Cell::Milliseconds(time) => number(*time),
        Cell::Absent => "n/a".to_owned(),
        Cell::Failed => "failed".to_owned(),
    };
    cells.iter().map(text).collect::<Vec<_>>().join(" / ")
}

fn count(size: usize) -> String {
    if size < 1000 { size.to_string() } else { number(size as f64) }
}
