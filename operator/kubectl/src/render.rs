//! Renders a screen as text.

mod members;
mod status;
pub(crate) mod storage;

pub(crate) use self::members::members;
pub(crate) use self::status::{alerts, status};

/// A kubectl-style table: columns fit their content and are separated by two spaces.
struct Table(Vec<Vec<String>>);

impl Table {
    fn new(header: &[&str]) -> Self {
        Self(vec![header.iter().map(|cell| (*cell).to_owned()).collect()])
    }

    fn row<const N: usize>(&mut self, cells: [String; N]) {
        self.0.push(cells.to_vec());
    }

    fn text(&self) -> String {
        let wide = |column: usize| {
            let cells = self.0.iter().filter_map(|row| row.get(column));
            // `format!` panics on a larger width.
            cells.map(|cell| cell.chars().count()).max().unwrap_or(0).min(u16::MAX.into())
        };
        let mut text = String::new();
        for row in &self.0 {
            let pad = |(column, cell): (usize, &String)| format!("{cell:<width$}", width = wide(column));
            let line: Vec<_> = row.iter().enumerate().map(pad).collect();
            text.push_str(&format!("  {}\n", line.join("  ").trim_end()));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::screen::Screen;

    /// Checks that `testdata/NAME.json` renders as `testdata/NAME.txt`. `BLESS=1` rewrites the text file.
    fn golden(name: &str) {
        let folder = format!("{}/testdata", env!("CARGO_MANIFEST_DIR"));
        let input = std::fs::read_to_string(format!("{folder}/{name}.json")).unwrap();
        let screen: Screen = serde_json::from_str(&input).unwrap();
        let made = format!("{}\n--- members\n{}", status(&screen), members(&screen));
        let path = format!("{folder}/{name}.txt");
        if std::env::var_os("BLESS").is_some() {
            std::fs::write(&path, &made).unwrap();
        }
        let wanted = std::fs::read_to_string(&path).unwrap_or_default();
        assert_eq!(made, wanted, "{path} differs: run the test with BLESS=1 if that is intended");
    }

    #[test]
    fn full() {
        golden("full");
    }

    #[test]
    fn replacing() {
        golden("replacing");
    }

    #[test]
    fn lost() {
        golden("lost");
    }

    #[test]
    fn new() {
        golden("new");
    }
}
