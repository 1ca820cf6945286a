"""The emulator of Azure behind ``faulty_http``."""

from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit

from tests.support.emulators.faulty_http import Act, Faults, ask, error_of, listening


def refused(status: int, code: str) -> Act:
    """Respond with an error."""
    answer = error_of(status, code, x_ms_error_code=code)
    return lambda request: request.answer(*answer)


@contextmanager
def faulty(endpoint: str) -> Iterator[Faults]:
    """Start the proxy before the emulator."""
    place = urlsplit(endpoint)
    with listening(Faults(ask, place.netloc), place.path) as faults:
        yield faults
