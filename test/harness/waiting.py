# SPDX-License-Identifier: Apache-2.0
"""Asserts conditions, immediately or within a deadline."""

import time

# Seconds to wait for an expected event; generous, because the machine may be busy.
TIMEOUT = 40


def check(condition, text, *seen):
    """Like `assert`, but adds the values in `seen` to the message."""
    if not condition:
        raise AssertionError(text + "".join("\n  " + str(item)[:2000] for item in seen))


def attempts(seconds, interval):
    """Yields at least once, and again every `interval` seconds until an attempt ends after the deadline."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() <= deadline:
        time.sleep(interval)
        yield


def until(condition, seconds=TIMEOUT, what="a condition holds", interval=0.1):
    """Returns the first true value of `condition`. `what` describes it, and may be a function."""
    for _ in attempts(seconds, interval):
        if value := condition():
            return value
    raise AssertionError(f"timed out after {seconds} s waiting until {what() if callable(what) else what}")


def eventually(function, tolerated=(OSError, EOFError), interval=0.025):
    """Retries `function` until its assertions hold, and returns its result.

    By default, it also tolerates unreachable servers.
    """
    for _ in attempts(TIMEOUT, interval):
        try:
            return function()
        except (AssertionError, *tolerated) as error:
            last_error = error
    raise last_error
