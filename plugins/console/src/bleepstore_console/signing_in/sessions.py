"""Who is signed in.

The secret key stays in the memory of this process; the browser gets a random token.
"""

from __future__ import annotations

import secrets
from collections import OrderedDict, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from time import monotonic

from bleepstore.secret import Secret

from bleepstore_console.allowance import Activity, Allowance

IDLE_TIMEOUT = 12 * 3600.0
"""Seconds after the last request until a session ends."""
MAX_OWN_SESSIONS = 100
"""Maximum sessions of one person. A further sign-in ends this person's least recently used session."""
MAX_SESSIONS = 10_000
"""Maximum sessions of all people. A further sign-in ends a session of the person who has the most."""
MAX_FAILURES = 10
"""Wrong sign-ins with one access key from one address within FAILURE_WINDOW seconds, after which it waits."""
FAILURE_WINDOW = 60.0
MAX_COUNTERS = 10_000

Attempt = tuple[str, str]
"""The address and the access key of a sign-in."""


@dataclass(eq=False)
class Person:
    """An account, or a user of the root account, with all its keys."""

    name: str
    allowance: Allowance
    sessions: OrderedDict[str, Session] = field(default_factory=OrderedDict, repr=False)
    """The sessions by token, the least recently used first."""


@dataclass(eq=False)
class Session:
    """A person's keys."""

    token: str = field(repr=False)
    person: Person
    access_key: str
    secret_key: Secret
    browser_secret: Secret
    """See :mod:`bleepstore_console.signing_in.browser_secret`."""
    used: float
    notes: dict[str, object] = field(default_factory=dict, repr=False)
    """What screens remember for this person, until the session ends."""


class Sessions:
    """The sessions of a console."""

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._sessions: OrderedDict[str, Session] = OrderedDict()
        """The session that was not used for the longest time is the first."""
        self._people: dict[str, Person] = {}
        """People without a session stay here: their running requests must count after the next sign-in."""
        self._activity = Activity()

    def open(self, name: str, access_key: str, secret_key: Secret, browser_secret: Secret) -> Session:
        """Begin a session. ``name``: the same for all keys of a person."""
        if name not in self._people:
            self._people[name] = Person(name, Allowance(self._activity))
        person = self._people[name]
        token = secrets.token_urlsafe(32)
        if len(person.sessions) >= MAX_OWN_SESSIONS:
            self._close_oldest(person)
        elif len(self._sessions) >= MAX_SESSIONS:
            self._close_oldest(max((person, *self._people.values()), key=lambda each: len(each.sessions)))
        session = Session(token, person, access_key, secret_key, browser_secret, self._clock())
        self._sessions[token] = person.sessions[token] = session
        return session

    def find(self, tokens: Iterable[str], browser_secret: Secret) -> Session | None:
        """The first session of these tokens that has not ended, and that began with this secret."""
        now = self._clock()
        while self._sessions and (oldest := next(iter(self._sessions.values()))).used < now - IDLE_TIMEOUT:
            self.close(oldest)
        for token in tokens:
            session = self._sessions.get(token)
            if session is not None and session.browser_secret == browser_secret:
                session.used = now
                self._sessions.move_to_end(token)
                session.person.sessions.move_to_end(token)
                return session
        return None

    def close(self, session: Session) -> None:
        self._sessions.pop(session.token, None)
        session.person.sessions.pop(session.token, None)

    def _close_oldest(self, person: Person) -> None:
        self.close(next(iter(person.sessions.values())))


class FailedSignIns:
    """Counts wrong sign-ins by address and access key. People behind one proxy do not delay each other."""

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._times: OrderedDict[int, deque[float]] = OrderedDict()
        """The times of failures. The key is the hash of the attempt, because its texts can be long."""

    def add(self, attempt: Attempt) -> None:
        """Count one."""
        times = self._times.setdefault(hash(attempt), deque(maxlen=MAX_FAILURES))
        times.append(self._clock())
        self._times.move_to_end(hash(attempt))
        if len(self._times) > MAX_COUNTERS:
            self._times.popitem(last=False)

    def forgive(self, attempt: Attempt) -> None:
        """Take back the last one: the keys were right."""
        times = self._times.get(hash(attempt))
        if times:
            times.pop()

    def wait(self, attempt: Attempt) -> float:
        """Seconds until this address may try this access key again."""
        times = self._times.get(hash(attempt))
        if times is None or len(times) < MAX_FAILURES:
            return 0.0
        return max(0.0, times[0] + FAILURE_WINDOW - self._clock())
