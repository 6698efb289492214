//! Progress output: one line per step, and a spinner on a terminal.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

/// A long-running step.
pub(crate) struct Step {
    spinner: ProgressBar,
    what: String,
}

impl Step {
    /// Announces the step.
    pub(crate) fn start(what: impl Into<String>) -> Self {
        let what = what.into();
        let spinner = ProgressBar::new_spinner();
        if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} ({elapsed})") {
            spinner.set_style(style);
        }
        spinner.set_message(what.clone());
        spinner.enable_steady_tick(Duration::from_millis(100));
        Self { spinner, what }
    }

    /// Updates the step's status text.
    pub(crate) fn update(&self, state: &str) {
        self.spinner.set_message(format!("{}: {state}", self.what));
    }

    /// Finishes the step, and prints its result.
    pub(crate) fn done(self, result: &str) {
        self.spinner.finish_and_clear();
        eprintln!("{}: {result}", self.what);
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        self.spinner.finish_and_clear();
    }
}
