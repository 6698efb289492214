//! Text tables as Ceph prints them: each column is as wide as its content, with two spaces between columns.

/// A longer cell does not widen its column, so that one large value does not inflate every row. `format!` panics on
/// widths above 65,535.
pub const WIDTH_MAX: usize = 4096;

/// Alignment of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Align {
    /// Left-aligned cells and heading.
    Left,
    /// Right-aligned cells with a left-aligned heading.
    Right,
    /// Right-aligned cells and heading.
    AllRight,
}

/// A text table, built row by row.
#[derive(Debug)]
pub struct TextTable {
    columns: Vec<(String, Align)>,
    rows: Vec<Vec<String>>,
}

impl TextTable {
    /// Creates a table with these headings and no rows.
    #[must_use]
    pub fn new(columns: &[(&str, Align)]) -> Self {
        let columns = columns.iter().map(|(heading, side)| ((*heading).to_owned(), *side)).collect();
        Self { columns, rows: Vec::new() }
    }

    /// Adds a row. Missing cells stay blank.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows.push(cells.into_iter().collect());
    }

    /// Returns the headings and the rows. Every cell is padded, including the last of a line.
    #[must_use]
    pub fn to_text(&self) -> String {
        let cell = |row: &Vec<String>, column: usize| row.get(column).cloned().unwrap_or_default();
        let width = |column: usize| {
            let cells = self.rows.iter().map(|row| cell(row, column).chars().count());
            let cells = cells.chain([self.columns[column].0.chars().count()]);
            cells.filter(|width| *width <= WIDTH_MAX).max().unwrap_or_default()
        };
        let widths: Vec<usize> = (0..self.columns.len()).map(width).collect();
        let line = |cells: Vec<(String, Align)>| {
            let padded = cells.into_iter().zip(&widths).map(|((text, side), width)| match side {
                Align::Left => format!("{text:<width$}"),
                Align::Right | Align::AllRight => format!("{text:>width$}"),
            });
            padded.collect::<Vec<_>>().join("  ") + "\n"
        };
        let headings = self.columns.iter().map(|(heading, side)| match side {
            Align::Left | Align::Right => (heading.clone(), Align::Left),
            Align::AllRight => (heading.clone(), Align::AllRight),
        });
        let headings = headings.collect();
        let rows = self.rows.iter().map(|row| {
            line(self.columns.iter().enumerate().map(|(at, (_, side))| (cell(row, at), *side)).collect())
        });
        line(headings) + &rows.collect::<String>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_huge_cell_does_not_widen_its_column() {
        let huge = "v".repeat(1 << 20);
        let mut table = TextTable::new(&[("VALUE", Align::Left), ("N", Align::Right)]);
        table.row([huge.clone(), "1".into()]);
        table.row(["longer".into(), "22".into()]);
        assert_eq!(table.to_text(), format!("VALUE   N \n{huge}   1\nlonger  22\n"));
    }
}
