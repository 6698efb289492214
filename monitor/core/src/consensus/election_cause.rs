//! Remembers why the quorum last changed, for the status page.

#[derive(Clone, Default)]
pub(crate) struct ElectionCause {
    /// The first reason since the last quorum formed; later ones are its consequences.
    pending: Option<String>,
    last: String,
}

impl ElectionCause {
    pub(crate) fn record(&mut self, why: &str) {
        self.pending.get_or_insert_with(|| why.into());
    }

    pub(crate) fn quorum_formed(&mut self) {
        self.last = self.pending.take().unwrap_or_default();
    }

    pub(crate) fn text(&self) -> &str {
        self.pending.as_deref().unwrap_or(&self.last)
    }
}

/// The cause affects no decision, so it is omitted from the `Debug` text that the model checker uses to compare
/// states.
impl std::fmt::Debug for ElectionCause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Cause")
    }
}
