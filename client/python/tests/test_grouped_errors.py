"""What a worker reports for exceptions that are chained or grouped."""

import pytest

import admit

DOWN = OSError("HTTP 503")


class NoDetailsError(Exception):
    def __len__(self):
        return 0


def group(*errors):
    return ExceptionGroup("sending failed", errors)


def chained(error, cause):
    error.__cause__ = cause
    return error


ERRORS = pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (group(DOWN, admit.Dead(), admit.NotStarted()), "NOT_STARTED"),
        (group(DOWN, admit.Dead()), "DEAD"),
        (group(admit.NothingFound(), group(admit.NothingFound())), "FAILED"),  # a task group cancels the rest
        (admit.Snooze(60), "SNOOZED"),
        (group(admit.NothingFound(), admit.Snooze(60)), "SNOOZED"),
        (group(admit.Snooze(60), DOWN), "FAILED"),
        (group(admit.Snooze(60), admit.NotStarted()), "NOT_STARTED"),
        (group(admit.NothingFound(), DOWN), "FAILED"),
        (chained(RuntimeError(), admit.NothingFound()), "FAILED"),
        (chained(admit.Dead(), admit.Throttled()), "DEAD"),
        (NoDetailsError(), "FAILED"),
    ],
)


def raising(error):
    def handle(_jobs):
        raise error

    return handle


@ERRORS
def test_of_a_job(fake_cluster, error, outcome):
    assert fake_cluster.work_once("work", raising(error)) == f"a:{outcome}"


@ERRORS
def test_of_one_job_of_a_batch(fake_cluster, error, outcome):
    assert fake_cluster.work_once("work_batches", lambda jobs: jobs[0].fail(error)) == f"a:{outcome} b:DONE"


@ERRORS
def test_of_a_batch(fake_cluster, error, outcome):
    if isinstance(error, ExceptionGroup) and outcome in ("DEAD", "SNOOZED"):  # it does not say for which job
        outcome = "FAILED"
    assert fake_cluster.work_once("work_batches", raising(error)) == f"a:{outcome} b:{outcome}"


def test_a_429_anywhere_in_a_group_decides(fake_cluster):
    handle = raising(group(admit.NotStarted(), admit.Dead(), group(DOWN, admit.Throttled())))
    assert fake_cluster.work_once("work", handle) == "a:THROTTLED"


@pytest.mark.parametrize("wrap", [lambda call: call, lambda call: [call]])
def test_a_coroutine_that_was_not_awaited_is_a_failure(fake_cluster, wrap):
    async def send():
        pass

    call = send()
    assert fake_cluster.work_once("work", lambda _: wrap(call)) == "a:FAILED"
    call.close()
