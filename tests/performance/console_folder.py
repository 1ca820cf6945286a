#!/usr/bin/env python3
"""Measures how long Chromium needs to open a folder of the console, in a bucket of a million keys.

    make system-tools
    python tests/performance/console_folder.py [--rounds 20]

It prints JSON with milliseconds for this bucket (``large``), for a bucket of a thousand keys (``small``),
and for a folder of 10,000 entries, which the console sorts (``sorted``):

- ``reply``: from the request to the last byte of the page,
- ``opened``: from the start of the navigation until the page is painted and its scripts have run.

``first`` is the first folder after the start of server and browser. The exit code is 1 if the median of
``opened`` is above 300 ms.
"""

from __future__ import annotations

import argparse
import json
import statistics
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

from tests.features.browser.console_sign_in import sign_in
from tests.features.browser.million_keys import AIM, KEYS, Times, open_folder, start_filled
from tests.features.browser.webdriver import Browser
from tests.support.server import ServerProcess


def summary(times: list[Times]) -> dict[str, dict[str, int]]:
    columns = zip(Times._fields, zip(*times, strict=True), strict=True)
    figures = {"best": min, "median": statistics.median, "worst": max}
    return {name: {kind: round(of(values)) for kind, of in figures.items()} for name, values in columns}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--rounds", type=int, default=20)
    options = parser.parse_args()
    times: dict[str, list[Times]] = {bucket: [] for bucket in KEYS}
    with tempfile.TemporaryDirectory() as folder:
        server, browser = ServerProcess(Path(folder, "server"), forked=False), Browser(Path(folder))
        try:
            start_filled(server)
            browser.look()
            sign_in(browser, server.console)
            first = open_folder(browser, server, "large")
            for _ in range(options.rounds):
                for bucket in KEYS:
                    times[bucket].append(open_folder(browser, server, bucket))
        finally:
            browser.close()
            server.kill()
    result = {bucket: summary(times[bucket]) for bucket in KEYS}
    print(
        json.dumps({"first": {name: round(ms) for name, ms in first._asdict().items()}, **result}, indent=2)
    )
    return 0 if all(each["opened"]["median"] <= AIM for each in result.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
