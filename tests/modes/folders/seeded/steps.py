"""Steps in which clients and programs use a few keys at the same time, and the checks after each step."""

from __future__ import annotations

import contextlib
import itertools
import random
import re
import string
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from tests.modes.folders.folder_server import write
from tests.modes.folders.seeded.actions import (
    LONGEST_DELAY,
    Action,
    Chmod,
    Delete,
    Download,
    Edit,
    Files,
    Link,
    Rename,
    Request,
    Save,
    Upload,
)
from tests.modes.folders.seeded.served_tree import BELOW_MOUNT_POINT, ServedTree, require
from tests.support.waiting import wait_for

WEIGHTS = {Download: 6, Upload: 3, Rename: 3, Delete: 1, Edit: 2, Save: 2, Chmod: 2, Link: 2}
AT_ONCE = 5
FEWEST_FILES = 12


class Steps:
    def __init__(self, tree: ServedTree, chance: random.Random) -> None:
        self.tree = tree
        self.chance = chance
        self.files: Files = {}
        """The state before the present step."""
        self.tags: dict[str, int] = {}
        """The tag of each key whose tag does not depend on a race."""
        self.done = Counter[type[Action]]()

    def cycle(self) -> None:
        """Run each kind of step, in a new order."""
        steps = [self.use_files] * 15 + [self.move_folder] * 3 + [self.change_ctime_during_download]
        steps += [partial(self.unmount, below) for below in BELOW_MOUNT_POINT]
        for step in self.chance.sample(steps, len(steps)):
            self._add_files()
            step()
        self._settle()
        self._download_all()

    # --- steps ------------------------------------------------------------------------------------------

    def use_files(self) -> None:
        """It does not wait for a scan, so the next step meets stale rows."""
        self._together(actions := self._choose(self.files))
        self._check(actions)

    def change_ctime_during_download(self) -> None:
        """On a busy machine, ``use_files`` rarely has this race: the program ends before the server reads."""
        tree = self.tree
        chance = self.chance
        key = self._new_key("")
        self.files[key] = tree.new_file(is_large=True, is_upload=False)
        write(tree.top / key, self.files[key].content)
        self._settle()

        download = Download(tree, chance, key, "")
        change = chance.choice((Chmod, Link))(tree, chance, key, "")
        with tree.in_the_middle_of(download.run):
            change.run()
        print(download, change, "", sep="\n")
        self._check([download, change])

    def move_folder(self) -> None:
        tree = self.tree
        chance = self.chance
        self._settle()
        path = chance.choice([key for key in self.files if "/" in key]).split("/")
        old = "/".join(path[: chance.randrange(1, len(path))]) + "/"
        new = f"{self._new_name()}/"
        moved = {key: new + key.removeprefix(old) for key in self.files if key.startswith(old)}
        actions = self._choose([*moved, *chance.sample(list(self.files), 3)])
        asked = {key for action in actions if isinstance(action, Request) for key in action.keys}
        wanted = [{key, moved.get(key, key)} for key in self.files if key not in asked]
        followed = [Download(tree, chance, key, "") for key in moved.values() if chance.random() < 0.3]
        slow_listing = tree.pages(chance.randint(2, 5))
        first_pages = list(itertools.islice(slow_listing, chance.randint(1, 3)))
        delay = chance.uniform(0, LONGEST_DELAY)
        ends = []

        def move() -> None:
            time.sleep(delay)
            with tree.between_rounds():
                ends.append(tree.rounds() + 3)
                with tree.programs, contextlib.suppress(FileNotFoundError):
                    (tree.top / old).rename(tree.top / new)
                for download in followed:
                    download.run()

        def list_all(size: int) -> None:
            _check_listing(tree.pages(size), wanted, "a listing")

        def keep_listing() -> None:
            sizes = itertools.cycle((1000, 5))
            wait_for(lambda: list_all(next(sizes)) or (ends and tree.rounds() >= ends[0]), "three rounds")

        print(f"mv {old} {new}")
        self._together(actions, move, keep_listing)
        _check_listing([*first_pages, *slow_listing], wanted, "a paged listing")
        self._check(actions, old)

    def unmount(self, below: str) -> None:
        tree = self.tree
        chance = self.chance
        self._settle()
        self._check_tags("by the steps before an unmount")
        key, other, *keys = chance.sample(list(self.files), 4)
        refused = [kind(tree, chance, key, other) for kind in (Download, Upload, Rename, Delete)]
        downloads = [Download(tree, chance, key, "") for key in keys]
        is_over = []

        def unmount() -> None:
            try:
                with tree.unmounted(below):
                    tree.wait_for_rounds(3)
                    for request in refused:
                        request.run()
                        require(request.result in (503, 412), f"the folder is not mounted, but {request}")
            finally:
                is_over.append(True)

        def keep_reading(download: Download) -> None:
            while not is_over:
                download.run()
                require(download.result in (200, 503), f"the folder is not mounted, but {download}")
                page = next(tree.pages())
                require(page is None or page.keys() == self.files.keys(), "an unmount has changed a listing")

        print(f"unmount, with {below} below")
        self._together([], unmount, *(partial(keep_reading, download) for download in downloads))
        self._check([])
        self._settle()
        self._check_tags("by an unmount")

    # --- choices ----------------------------------------------------------------------------------------

    def _new_name(self) -> str:
        return f"{self.chance.choice(string.ascii_lowercase)}{next(self.tree.numbers)}"

    def _new_key(self, near: str) -> str:
        folders = near.split("/")[:-1][:2]
        if not folders or self.chance.random() < 0.25:
            folders = [*folders[: self.chance.randrange(2)], self._new_name()]
        return "/".join((*folders, self._new_name()))

    def _add_files(self) -> None:
        while sum("/" in key for key in self.files) < FEWEST_FILES:
            key = self._new_key(self.chance.choice(["", *self.files]))
            if self.chance.random() < 0.7:
                self._together(actions := [Upload(self.tree, self.chance, key, "")])
                self._check(actions)
            else:
                self.files[key] = self.tree.new_file(is_large=self.chance.random() < 0.5, is_upload=False)
                write(self.tree.top / key, self.files[key].content)

    def _choose(self, keys: Collection[str]) -> list[Action]:
        """Actions for two of these keys and a new one."""
        first, second = self.chance.sample(sorted(set(keys)), 2)
        new = self._new_name() if self.chance.random() < 0.1 else self._new_key(first)
        actions = []
        for kind in self.chance.choices(list(WEIGHTS), list(WEIGHTS.values()), k=AT_ONCE):
            key = self.chance.choices((first, second, new), (5, 3, 1))[0]
            other = self.chance.choice([other for other in (first, second, new, new) if other != key])
            actions.append(action := kind(self.tree, self.chance, key, other))
            if isinstance(action, Rename) and self.files.get(first) is self.files.get(second):
                action.is_exclusive = True  # between two links, a rename is not atomic for other programs
        return actions

    def _together(self, actions: Sequence[Action], *others: Callable[[], None]) -> None:
        def run(action: Action) -> None:
            time.sleep(action.delay)
            action.run()

        calls = [*others, *(partial(run, action) for action in actions)]
        with ThreadPoolExecutor(len(calls)) as threads:
            results = [threads.submit(call) for call in calls]
        print(*actions, "", sep="\n")
        for result in results:
            result.result()

    # --- checks -----------------------------------------------------------------------------------------

    def _check(self, actions: Sequence[Action], moved: str = "/") -> None:
        """Compare replies and files with the actions. ``moved``: the old prefix of a moved folder."""
        done = [action for action in actions if action.is_done]
        self.done.update(map(type, done))
        for action in actions:
            if isinstance(action, Request):
                self._check_reply(action, has_raced=self._has_raced(action, actions, moved))
        self.tags = {key: tag for key, tag in self.tags.items() if not key.startswith(moved)}
        for action in actions:
            if action.changes and not isinstance(action, Request):
                self._forget_tags(action)
        found = self.tree.read()
        results = [self._after(order) for order in itertools.permutations(done)]
        lost = min((set(result.values()) - set(found.values()) for result in results), key=len)
        require(not lost, f"lost: {lost}")
        # A request can have opened a folder before its move, so then the names are not compared.
        require(moved != "/" or found in results, f"no order of the actions gives {found} from {self.files}")
        self.files = found

    def _forget_tags(self, action: Action) -> None:
        """The bytes of another program get no tags, under any name of their file."""
        changed = [self.files.get(key) for key in action.keys]
        for key in list(self.tags):
            if key in action.keys or any(self.files.get(key) is file for file in changed):
                del self.tags[key]

    def _after(self, order: Iterable[Action]) -> Files:
        files = dict(self.files)
        for action in order:
            action.apply(files)
        return files

    def _has_raced(self, request: Request, actions: Sequence[Action], moved: str) -> bool:
        """A chmod and a link do not count, because no client may notice them."""

        def used(action: Action) -> set[object]:
            return {self.files.get(key, key) for key in action.keys}

        changes = (action for action in actions if action.changes and action is not request)
        is_moved = any(key.startswith(moved) for key in request.keys)
        return is_moved or any(used(request) & used(action) for action in changes)

    def _check_reply(self, request: Request, *, has_raced: bool) -> None:
        allowed = {request.status(self.files), *(request.after_race if has_raced else ())}
        require(request.result in allowed, f"a client was disturbed: {request}")
        if isinstance(request, Download):
            is_checked = request.is_done and not has_raced
            require(not is_checked or request.content == self.files[request.key].content, f"stale: {request}")
        elif request.is_done:
            tags = {key: self.tags.pop(key, None) for key in request.keys}
            if not has_raced and isinstance(request, Upload):
                self.tags[request.key] = request.file.number
            elif not has_raced and isinstance(request, Rename) and (tag := tags[request.key]):
                self.tags[request.other] = tag

    def _settle(self) -> None:
        """Wait until the scans have brought all files into the listing."""

        def differences() -> set[str]:
            page = next(self.tree.pages()) or {}
            stale = {key for key, file in self.files.items() if page.get(key) != file.states[-1]}
            return {key for key in stale if "-" not in page.get(key, "")} | page.keys() - self.files.keys()

        wait_for(lambda: not differences(), lambda: f"the rows of {differences()}")

    def _download_all(self) -> None:
        for key in self.files:
            (download := Download(self.tree, self.chance, key, "")).run()
            self._check_reply(download, has_raced=False)

    def _check_tags(self, cause: str) -> None:
        for key, tag in self.tags.items():
            values = re.findall(rb"<Value>(\d+)<", self.tree.ask("GET", f"{key}?tagging").body)
            require(values == [b"%d" % tag], f"the tags of {key} were lost {cause}")


def _check_listing(pages: Iterable[dict[str, str] | None], wanted: Iterable[set[str]], what: str) -> None:
    """``wanted``: for each file, its old key and its new one."""
    keys = {key for page in pages for key in page or ()}
    missing = [sorted(names) for names in wanted if not names & keys]
    require(not missing, f"{what} lacks {missing}")
