"""`post` and `flush`, also when the process ends."""

from __future__ import annotations

import atexit
import logging
import os
import sys
import threading
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

from ..errors import HuddleError, Timeout
from .driver import BLOCKING, Driver, deadline_after, run
from .encoding import Route
from .exchange import Settings, connect
from .post_sender import PostSender

#: The seconds that the last flush gets after Ctrl-C or a cancellation.
INTERRUPTED_TIMEOUT = 0.5


def _is_pool_worker() -> bool:
    module = sys.modules.get("multiprocessing")
    return module is not None and "PoolWorker" in module.current_process().name


class Outbox:
    """Belongs to the process that has created it."""

    def __init__(self, driver: Driver, settings: Settings) -> None:
        self.owner = os.getpid()
        self._driver = driver
        self._settings = settings
        self._sender = PostSender(settings)
        self._queue = self._sender.queue
        #: Queues a message of a burst, or returns `False` to leave it to `post`.
        self.extend = self._queue.extend
        #: Whether no later flush can be counted on: a `multiprocessing.Pool` kills its workers,
        #: and an exit handler that is added during the exit does not run.
        self._flushes_each = _is_pool_worker() or not threading.main_thread().is_alive()
        #: The number of posts at the last Ctrl-C during a wait.
        self._interrupted_at: int | None = None
        atexit.register(self._flush_at_exit)
        # A forked worker runs only the exit handlers of `multiprocessing`.
        utilities = sys.modules.get("multiprocessing.util")
        self._finalizer = utilities.Finalize(None, self._flush_at_exit, exitpriority=0) if utilities else None

    def post(self, route: Route, key: object, payload: bytes) -> Coroutine[Any, Any, None] | None:
        """Queues a message, or returns the steps that do so after waiting."""
        if self._flushes_each or self._queue.reports or not self._sender.post(route, key, payload):
            return self._post(route, payload)
        return None

    async def wait(self, driver: Driver, deadline: float) -> None:
        """Waits until the node has answered for the messages so far."""
        queue = self._queue
        self._sender.expedite()
        if queue.is_settled:
            return
        goal = queue.posted
        try:
            if not await queue.changes.wait_until(driver, lambda: queue.answered >= goal, deadline):
                raise Timeout("timeOut", f"{goal - queue.answered} posted messages are not confirmed yet")
        except KeyboardInterrupt:
            self._interrupted_at = goal
            raise

    async def flush(self, driver: Driver, deadline: float) -> None:
        try:
            await self.wait(driver, deadline)
            await self._wait_for_silent_members(driver, deadline)
            self._queue.raise_failure()
        except HuddleError as error:
            # The error stands for many messages, of which others may have arrived.
            error.may_take_effect = True
            raise

    async def close(self) -> None:
        try:
            if self._is_interrupted(sys.exc_info()[1]):
                await self._flush_and_report(self._driver, deadline_after(INTERRUPTED_TIMEOUT))
            else:
                await self.flush(self._driver, self._settings.deadline())
        finally:
            self._sender.close()
            atexit.unregister(self._flush_at_exit)
            if self._finalizer:
                self._finalizer.cancel()

    async def _wait_for_silent_members(self, driver: Driver, deadline: float) -> None:
        """A post has no receipt that could tell the program of a subscriber that has yet to get it."""
        queue = self._queue
        try:
            if not await queue.changes.wait_until(driver, lambda: not queue.awaits_member, deadline):
                raise Timeout("timeOut", "posted messages are still queued for a member that is out of reach")
        except KeyboardInterrupt:
            self._interrupted_at = queue.posted
            raise

    async def _post(self, route: Route, payload: bytes) -> None:
        queue = self._queue
        deadline = self._settings.deadline()
        self._log_reports()
        while not self._sender.post(route, None, payload):
            if not queue.is_open:
                self._sender.start(None if self._settings.reconnect
                                   else await connect(self._driver, self._settings.path, deadline))
            elif not await queue.changes.wait_until(self._driver, lambda: queue.has_space(payload), deadline):
                raise Timeout("timeOut", "the queue of posted messages has stayed full",
                              "a subscriber is slow, or the node is down; see 'huddle status'")
        if self._flushes_each:
            try:
                await self.wait(self._driver, deadline)
            except Timeout as error:
                queue.reports.append(str(error))
            self._log_reports()
            queue.repeat_reports()

    def _log_reports(self) -> None:
        """A service may never flush, and raising in `post` would blame the wrong message."""
        with suppress(IndexError):
            while report := self._queue.reports.popleft():
                logging.getLogger("huddle").warning("huddle: posted messages may be lost: %s", report)

    def _is_interrupted(self, exception: BaseException | None) -> bool:
        is_ordinary = exception is None or isinstance(exception, (Exception, SystemExit, GeneratorExit))
        return not is_ordinary or self._interrupted_at == self._queue.posted

    def _flush_at_exit(self) -> None:
        if self.owner == os.getpid() and not self._flushes_each:
            self._flushes_each = True
            self._queue.end_burst()
            is_interrupted = self._is_interrupted(sys.exc_info()[1] or getattr(sys, "last_value", None))
            deadline = deadline_after(INTERRUPTED_TIMEOUT if is_interrupted else self._settings.timeout)
            run(self._flush_and_report(BLOCKING, deadline))

    async def _flush_and_report(self, driver: Driver, deadline: float) -> None:
        try:
            await self.flush(driver, deadline)
        except HuddleError as error:
            print(f"huddle: posted messages may be lost: {error}", file=sys.stderr)
