//! Waiting for conditions and for fixed times, in the suites that drive real daemons.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

/// The first polling interval. It grows, so that a long wait polls rarely.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Polls `check` until it returns a value. The pauses only limit the polling rate.
///
/// # Errors
/// The first error of `check`, or a timeout error if it returns no value within `timeout`.
pub fn until<T>(what: &str, timeout: Duration, mut check: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let start = Instant::now();
    let mut pause = PAUSE_MIN;
    loop {
        if let Some(answer) = check().with_context(|| format!("while waiting for {what}"))? {
            return Ok(answer);
        }
        if start.elapsed() > timeout {
            bail!("timed out after {} s waiting for {what}", timeout.as_secs());
        }
        thread::park_timeout(pause);
        pause = (pause * 5 / 4).min(PAUSE_MAX);
    }
}

/// Waits for a fixed time, where the duration itself is under test and no condition ends the wait.
pub fn hold(length: Duration) {
    let start = Instant::now();
    while let Some(left) = length.checked_sub(start.elapsed()) {
        thread::park_timeout(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn until_returns_a_value_an_error_or_a_timeout() {
        let mut asked = 0;
        let third = || {
            asked += 1;
            Ok((asked == 3).then_some(asked))
        };
        assert_eq!(until("the third", Duration::from_secs(60), third).unwrap(), 3);
        let broken = until("it", Duration::from_secs(60), || -> Result<Option<()>> { bail!("broken") });
        assert!(format!("{:#}", broken.unwrap_err()).contains("waiting for it: broken"));
        let never = until("never", Duration::ZERO, || Ok(None::<()>));
        assert!(never.unwrap_err().to_string().contains("timed out after 0 s waiting for never"));
    }
}
