//! Decides which soak parts a changed file affects, from the table in CONTRIBUTING.md.

use std::path::Path;

use crate::soak;

const CONTRIBUTING: &str = include_str!("../../../CONTRIBUTING.md");
const HEADER: &str = "| changed path | soak parts | the release gate also repeats |";

/// A row of the table.
struct Row<'a> {
    paths: Vec<&'a str>,
    /// The parts to run before a review.
    parts: Vec<&'a str>,
    /// The further parts that the gate repeats. `None` stands for all.
    further_parts: Option<Vec<&'a str>>,
}

/// Returns whether a change of this file ends the validity of the part's pass.
pub(super) fn affects(file: &str, part: &str) -> bool {
    affects_in(&rows(CONTRIBUTING), Path::new(file), part)
}

/// Every row that has the file counts. A file that no row has affects all parts.
fn affects_in(rows: &[Row<'_>], file: &Path, part: &str) -> bool {
    // The file `x.rs` is the root of the module in the folder `x`.
    let has_file = |path: &&str| file.starts_with(path) || file == Path::new(&format!("{path}.rs"));
    let rows: Vec<_> = rows.iter().filter(|row| row.paths.iter().any(has_file)).collect();
    let has_part = |names: &[&str]| names.iter().any(|name| soak::selects(name, part));
    rows.is_empty()
        || rows.iter().any(|row| has_part(&row.parts) || row.further_parts.as_deref().is_none_or(has_part))
}

fn rows(text: &str) -> Vec<Row<'_>> {
    let table = text.lines().skip_while(|line| *line != HEADER).take_while(|line| line.starts_with('|'));
    let rows = table.skip(2).map(|line| {
        let mut cells = line.split('|').skip(1).map(str::trim);
        let [paths, parts] = [cells.next(), cells.next()].map(|cell| code_spans(cell.unwrap_or_default()));
        let further_parts = match cells.next() {
            Some("none") => Some(Vec::new()),
            cell => cell.map(code_spans).filter(|names| !names.is_empty()),
        };
        Row { paths, parts, further_parts }
    });
    rows.collect()
}

fn code_spans(cell: &str) -> Vec<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_affects_the_parts_of_all_its_rows_or_else_every_part() {
        let table = format!(
            "{HEADER}\n|---|---|---|\n\
             | `a`, `b.md` | `sim` | none |\n\
             | `a/inner` | `store` | `drill-18` |\n\
             | `base` | `store` | all |\n\
             | `short` | `store` |\n\
             | `notes` | none | none |\n"
        );
        let all = ["sim-wire", "store", "drill-18", "drill-20"];
        for (file, expected) in [
            ("a/x.rs", &all[..1]),
            ("b.md", &all[..1]),
            ("a/inner/x.rs", &all[..3]),
            ("a/inner.rs", &all[..3]),
            ("a/innermost.rs", &all[..1]),
            ("notes/x.md", &[]),
            ("notes.toml", &all),
            ("base/x.rs", &all),
            ("short/x.rs", &all),
            ("ab/x.rs", &all),
        ] {
            let affects = |part: &&str| affects_in(&rows(&table), Path::new(file), part);
            assert_eq!(all.into_iter().filter(affects).collect::<Vec<_>>(), expected, "{file}");
        }
    }

    #[test]
    fn the_table_in_contributing_names_every_part_and_no_other() {
        let select = |names: Vec<&str>| {
            assert!(!names.is_empty());
            soak::names(&names.into_iter().map(String::from).collect::<Vec<_>>()).unwrap()
        };
        let parts = rows(CONTRIBUTING).into_iter().flat_map(|row| row.parts).collect();
        assert_eq!(select(parts), soak::names(&[]).unwrap());
        select(rows(CONTRIBUTING).into_iter().filter_map(|row| row.further_parts).flatten().collect());
    }

    /// The row of a moved folder would no longer add its parts to those of the folder above it.
    #[test]
    fn every_path_of_the_table_exists() {
        for path in rows(CONTRIBUTING).into_iter().flat_map(|row| row.paths) {
            assert!(crate::paths::workspace().join(path).exists(), "CONTRIBUTING.md names {path}");
        }
    }
}
