//! Renders an audit report as text for a terminal or a spreadsheet.

use super::Row;

pub(super) const COLUMNS: [&str; 11] = [
    "Time",
    "Outcome",
    "Kind",
    "Operation",
    "Path",
    "Who",
    "Entity",
    "Remote",
    "Policies",
    "Reason",
    "Request",
];

pub(super) fn cells(row: &Row) -> [String; 11] {
    let reason = match (row.via.as_str(), row.reason.as_str()) {
        ("", reason) => reason.to_owned(),
        (via, "") => format!("via {via}"),
        (via, reason) => format!("via {via}: {reason}"),
    };
    let cells = [
        row.time.clone(),
        row.outcome.name().to_owned(),
        row.kind.name().to_owned(),
        row.operation.clone(),
        format!("{}{}", row.namespace, row.path),
        row.caller(),
        row.entity.clone(),
        row.remote.clone(),
        row.policies.join(" "),
        reason,
        row.request_id.clone(),
    ];
    cells.map(|cell| escaped(&cell))
}

/// Writes control characters as `\u001b`. Paths and names are anyone's text, and even a line break
/// would let them forge a row.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() {
            escaped.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// What fits a terminal: without entity and request.
pub(super) fn table(rows: &[Row]) -> Vec<Vec<String>> {
    let shown = |cells: &[String]| -> Vec<String> {
        let cells = cells.iter().enumerate().filter(|(at, _)| !matches!(at, 6 | 10));
        cells.map(|(_, cell)| cell.clone()).collect()
    };
    let mut table = vec![shown(&COLUMNS.map(str::to_owned))];
    table.extend(rows.iter().map(|row| shown(&cells(row))));
    table
}

/// RFC 4180.
pub(super) fn csv(rows: &[Row]) -> String {
    let mut text = COLUMNS.map(str::to_lowercase).join(",");
    text.push_str("\r\n");
    for row in rows {
        let cells: Vec<String> = cells(row).iter().map(|cell| csv_cell(cell)).collect();
        text.push_str(&cells.join(","));
        text.push_str("\r\n");
    }
    text
}

fn csv_cell(cell: &str) -> String {
    // A spreadsheet takes such a cell for a formula, and paths are anyone's text.
    let is_formula = cell.starts_with(['=', '+', '-', '@']);
    let cell = if is_formula { format!("'{cell}") } else { cell.to_owned() };
    if cell.contains([',', '"']) {
        return format!("\"{}\"", cell.replace('"', "\"\""));
    }
    cell
}

impl super::Outcome {
    pub fn name(self) -> &'static str {
        match self {
            Self::Allowed => "allowed",
            Self::Refused => "refused",
            Self::Failed => "failed",
            Self::Unanswered => "unanswered",
        }
    }
}
