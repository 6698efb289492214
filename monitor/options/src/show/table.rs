//! Text tables.

use std::fmt;

/// A table with headings. Every cell is padded to its column's width, including the last.
pub(super) struct Table<const N: usize> {
    rows: Vec<[String; N]>,
}

impl<const N: usize> Table<N> {
    pub(super) fn new(headings: [&str; N]) -> Self {
        Self { rows: vec![headings.map(Into::into)] }
    }

    pub(super) fn push(&mut self, row: [String; N]) {
        self.rows.push(row);
    }
}

impl<const N: usize> fmt::Display for Table<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = |column: usize| self.rows.iter().map(|row| row[column].chars().count()).max();
        let widths: [usize; N] = std::array::from_fn(|column| width(column).unwrap_or(0));
        for row in &self.rows {
            for (column, (cell, width)) in row.iter().zip(widths).enumerate() {
                write!(f, "{}{cell:width$}", if column == 0 { "" } else { "  " })?;
            }
            f.write_str("\n")?;
        }
        Ok(())
    }
}
