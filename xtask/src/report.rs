//! The report of a run: passed steps, failures and how to repeat them, skips and their reasons, and timings.

mod commands;
mod times;

use std::io::{self, Write};
use std::process::{Command, ExitCode, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::Result;

use commands::{each_line, failed_target, format_command};
use times::Times;

/// Maximum lines per failure in the summary, and maximum characters per line.
const REASON_LINES_MAX: usize = 12;
const LINE_WIDTH_MAX: usize = 300;

/// Counts of tests and steps, and what to print at the end.
#[derive(Default)]
pub(crate) struct Report {
    passed: usize,
    failures: Vec<String>,
    /// The first lines of each test failure, for readers who see only the end of the output.
    reasons: Vec<String>,
    /// Commands that repeat what failed.
    rerun_commands: Vec<String>,
    /// Lines that the current failure may still add to `reasons`; zero between failures.
    reading: usize,
    skips: Vec<String>,
    /// Whether a skip fails the run.
    forbids_skips: bool,
    notes: Vec<String>,
    times: Times,
    /// The track's name, which prefixes each line while several tracks run in parallel.
    track: Option<&'static str>,
}

/// Work that runs in parallel with other work: a one-word name, and the function.
pub(crate) type Track<'a> = (&'static str, Box<dyn FnOnce(&mut Report) -> Result<()> + Send + 'a>);

/// Returns the command that repeats a test, or `None` if cargo prints it.
pub(crate) type RerunCommand<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Report {
    /// Prints the heading of the next step.
    pub(crate) fn heading(&self, text: &str) {
        if self.track.is_none() {
            println!();
        }
        self.line(&format!("==> {text}"));
        // A broken pipe shows at the next print.
        let _ = io::stdout().flush();
    }

    /// Returns the number of failures and skips so far.
    pub(crate) fn not_passed(&self) -> usize {
        self.failures.len() + self.skips.len()
    }

    /// Records a success.
    pub(crate) fn pass(&mut self) {
        self.passed += 1;
    }

    /// Records a failure.
    pub(crate) fn fail(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.line(&format!("FAILED: {text}"));
        self.failures.push(text);
    }

    /// Returns whether anything has failed so far.
    pub(crate) fn failed(&self) -> bool {
        !self.failures.is_empty()
    }

    /// Returns the number of passes, failures and skips so far.
    pub(crate) fn total(&self) -> usize {
        self.passed + self.failures.len() + self.skips.len()
    }

    /// Makes the run fail if anything is skipped.
    pub(crate) fn forbid_skips(&mut self) {
        self.forbids_skips = true;
    }

    /// Records something that could not run here.
    pub(crate) fn skip(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.line(&format!("SKIPPED: {text}")); // allowed: it is counted
        self.skips.push(text);
    }

    /// Records a note for the summary.
    pub(crate) fn note(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.line(&format!("NOTE: {text}"));
        self.notes.push(text);
    }

    /// Runs a step, which counts as one pass if it succeeds.
    pub(crate) fn step(&mut self, name: &str, command: &mut Command) -> bool {
        self.heading(name);
        let start = Instant::now();
        let outcome = match self.track {
            // Without parallel tracks, the command may draw its progress on the terminal.
            None => command.spawn().and_then(|mut child| times::wait(&mut child)),
            Some(_) => self.run(command, |_, _| ()),
        };
        let passed = self.end(name, start, outcome, command);
        self.passed += usize::from(passed);
        if !passed {
            self.rerun_commands.push(format_command(command));
        }
        passed
    }

    /// Runs tests, forwards their output, and counts them by the lines of the standard test harness. `again` builds
    /// the command that repeats a test from its name.
    pub(crate) fn tests(&mut self, name: &str, again: RerunCommand<'_>, command: &mut Command) {
        self.heading(name);
        let start = Instant::now();
        let before = self.failures.len();
        let outcome = self.run(command, |report, line| report.count(name, again, line));
        match outcome {
            // A test line has already reported the failure.
            Ok((status, processor)) if !status.success() && self.failures.len() > before => {
                self.times.add(name, start.elapsed(), processor);
            }
            // A failure without a test line is a crash or a compile error.
            outcome => {
                if !self.end(name, start, outcome, command) {
                    self.rerun_commands.push(format_command(command));
                }
            }
        }
    }

    fn end(
        &mut self,
        name: &str,
        start: Instant,
        outcome: io::Result<(ExitStatus, Duration)>,
        command: &Command,
    ) -> bool {
        match outcome {
            Ok((status, processor)) => {
                self.times.add(name, start.elapsed(), processor);
                self.line(&format!("    {name}: {:.1} s", start.elapsed().as_secs_f64()));
                if !status.success() {
                    self.fail(format!("{name} ({status})"));
                }
                status.success()
            }
            Err(error) => {
                self.fail(format!("{name}: {}: {error}", command.get_program().to_string_lossy()));
                false
            }
        }
    }

    /// Runs tracks in parallel, and prefixes each output line with its track. Work that mostly waits (daemons, a
    /// cluster) then overlaps with work that mostly computes (the simulator).
    pub(crate) fn in_parallel(&mut self, tracks: Vec<Track<'_>>) {
        let reports: Vec<Self> = std::thread::scope(|scope| {
            let running: Vec<_> = tracks
                .into_iter()
                .map(|(name, work)| {
                    scope.spawn(move || {
                        let mut report = Self { track: Some(name), ..Self::default() };
                        if let Err(error) = work(&mut report) {
                            report.fail(format!("{name}: {error:#}"));
                        }
                        report
                    })
                })
                .collect();
            running.into_iter().map(|track| track.join().unwrap_or_else(|_| Self::panicked())).collect()
        });
        for report in reports {
            self.passed += report.passed;
            self.failures.extend(report.failures);
            self.reasons.extend(report.reasons);
            self.rerun_commands.extend(report.rerun_commands);
            self.skips.extend(report.skips);
            self.notes.extend(report.notes);
            self.times.merge(report.track.unwrap_or_default(), report.times);
        }
    }

    fn panicked() -> Self {
        Self { failures: vec!["a track panicked, see above".to_owned()], ..Self::default() }
    }

    /// Runs a command to completion. Its output lines are forwarded and passed to `see`.
    fn run(
        &mut self,
        command: &mut Command,
        mut see: impl FnMut(&mut Self, &str),
    ) -> io::Result<(ExitStatus, Duration)> {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let complaints = child.stderr.take();
        let track = self.track.map(|track| format!("{track}: ")).unwrap_or_default();
        let again = std::thread::scope(|scope| {
            let complaints = scope.spawn(|| {
                let mut again = Vec::new();
                each_line(complaints, |line| {
                    eprintln!("{track}{line}");
                    again.extend(failed_target(line));
                });
                again
            });
            each_line(child.stdout.take(), |line| {
                println!("{track}{line}");
                see(self, line);
            });
            complaints.join().unwrap_or_default()
        });
        self.rerun_commands.extend(again);
        times::wait(&mut child)
    }

    /// Prints a line.
    pub(crate) fn line(&self, text: &str) {
        match self.track {
            Some(track) => println!("{track}: {text}"),
            None => println!("{text}"),
        }
    }

    fn count(&mut self, name: &str, again: RerunCommand<'_>, line: &str) {
        if line.starts_with("---- ") {
            self.reading = REASON_LINES_MAX;
        } else if line == "failures:" || line.starts_with("test ") {
            self.reading = 0;
        }
        if self.reading > 0 && !line.trim().is_empty() {
            self.reading -= 1;
            self.reasons.push(line.chars().take(LINE_WIDTH_MAX).collect());
        }
        let Some((test, outcome)) = line.strip_prefix("test ").and_then(|rest| rest.split_once(" ... "))
        else {
            return;
        };
        match outcome.split_once(' ').unwrap_or((outcome, "")) {
            ("ok", _) => self.passed += 1,
            ("FAILED", _) => {
                self.failures.push(format!("{name}: {test}"));
                self.rerun_commands.extend(again(test));
            }
            ("ignored" | "ignored,", reason) | ("skipped:", reason) => {
                self.skips.push(format!("{name}: {test}: {reason}"));
            }
            _ => {}
        }
    }

    /// Prints the summary. The last line is also parsed by programs.
    pub(crate) fn close(mut self) -> ExitCode {
        if self.total() == 0 {
            return ExitCode::SUCCESS;
        }
        println!();
        let table = self.times.table();
        if !table.is_empty() {
            println!("{table}");
        }
        let list = |title: &str, lines: &[String]| {
            if !lines.is_empty() {
                println!("{title}:");
                lines.iter().for_each(|text| println!("  - {text}"));
            }
        };
        list("Notes", &self.notes);
        list(if self.forbids_skips { "Skipped, which fails this run" } else { "Skipped here" }, &self.skips);
        list("Failed", &self.failures);
        self.reasons.iter().for_each(|text| println!("    {text}"));
        list("To repeat the failures", &self.rerun_commands);
        println!("{} passed, {} failed, {} skipped", self.passed, self.failures.len(), self.skips.len());
        if self.failed() || (self.forbids_skips && !self.skips.is_empty()) {
            ExitCode::FAILURE
        } else {
            ExitCode::SUCCESS
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn harness_lines_are_counted() {
        let mut report = Report::default();
        for line in [
            "test a::b ... ok",
            "test src/lib.rs - x (line 3) ... ok",
            "test c ... FAILED",
            "test d ... skipped: no stock 18",
            "test e ... ignored, slow",
            "running 4 tests",
            "failures:",
            "",
            "---- c stdout ----",
            "left is not right",
            "",
            "failures:",
            "    c",
        ] {
            report.count("unit", &|test| Some(format!("cargo test {test}")), line);
        }
        assert_eq!((report.passed, report.failures.len(), report.skips.len()), (2, 1, 2));
        assert_eq!(report.skips[0], "unit: d: no stock 18");
        assert_eq!(report.reasons, ["---- c stdout ----", "left is not right"]);
        assert_eq!(report.rerun_commands, ["cargo test c"]);
    }

    #[test]
    fn a_skip_is_no_pass_and_fails_a_run_that_forbids_it() {
        for (forbids_skips, code) in [(false, ExitCode::SUCCESS), (true, ExitCode::FAILURE)] {
            let mut report = Report { forbids_skips, ..Report::default() };
            report.in_parallel(vec![(
                "track",
                Box::new(|report| {
                    report.count("unit", &|_| None, "test a ... skipped: no Ceph");
                    Ok(())
                }),
            )]);
            assert_eq!((report.passed, report.close()), (0, code));
        }
    }

    #[test]
    fn what_failed_comes_with_the_command_that_repeats_it() {
        let mut report = Report::default();
        let mut command = Command::new("/bin/sh");
        assert!(!report.step("shell", command.args(["-c", "exit\t1"]).env("A", "b c")));
        let cargo =
            "echo 'error: 1 target failed:\n    `-p mon-core --lib`' >&2; echo test x ... FAILED; exit 1";
        report.tests("unit", &|_| None, Command::new("sh").args(["-c", cargo]));
        assert_eq!(report.rerun_commands, ["A='b c' sh -c exit\t1", "cargo test -p mon-core --lib"]);
        assert_eq!(report.failures, ["shell (exit status: 1)", "unit: x"]);
    }

    #[test]
    fn tracks_run_in_parallel_and_their_results_are_merged() {
        let mut report = Report::default();
        let (first, second) = std::sync::mpsc::channel();
        report.in_parallel(vec![
            // Waits for the other track, so this would hang if they ran sequentially.
            (
                "waits",
                Box::new(move |report| {
                    second.recv()?;
                    let output = "test a ... ok\ntest b ... FAILED\n";
                    report.tests("harness", &|_| None, Command::new("printf").arg(output));
                    Ok(())
                }),
            ),
            (
                "sends",
                Box::new(move |report| {
                    report.step("true", &mut Command::new("true"));
                    report.skip("nothing");
                    first.send(())?;
                    anyhow::bail!("no more")
                }),
            ),
        ]);
        assert_eq!((report.passed, report.skips.len()), (2, 1));
        assert_eq!(report.failures, ["harness: b", "sends: no more"]);
    }
}
