//! Formats Markdown tables and their numbers.

pub(crate) fn print_header(titles: &[String]) {
    print_row(titles);
    println!("|{}", "---|".repeat(titles.len()));
}

pub(crate) fn print_row(cells: &[String]) {
    println!("| {} |", cells.join(" | "));
}

/// Formats a number with at least two significant digits, and with commas between thousands.
pub(crate) fn number(value: f64) -> String {
    match value {
        ..0.995 => format!("{value:.2}"),
        ..9.95 => format!("{value:.1}"),
        _ => {
            let mut text = format!("{value:.0}");
            for position in (1..text.len()).rev().skip(2).step_by(3) {
                text.insert(position, ',');
            }
            text
        }
    }
}

/// Returns the median, or the lower of the two middle values.
pub(crate) fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len().checked_sub(1)? / 2).copied()
}

#[cfg(test)]
mod tests {
    #[test]
    fn numbers_keep_two_digits_and_group_thousands() {
        let shown = [0.314, 0.999, 3.26, 9.99, 999.0, 1000.0, 1_234_567.0].map(super::number);
        assert_eq!(shown, ["0.31", "1.0", "3.3", "10", "999", "1,000", "1,234,567"]);
    }
}
