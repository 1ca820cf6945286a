"""Wraps the functions and classes that ``mock_s3`` decorates. It imports neither unittest nor pytest."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from bleepstore.testing.mock_uses import Use

Function = Callable[..., Any]
PYTEST_STEPS = ("setup_class", "teardown_class", "setup_method", "teardown_method")


class NewUse(Protocol):
    def __call__(self, *, is_test: bool = False) -> AbstractContextManager[Use]: ...


def decorate(target: Any, use: NewUse) -> Any:
    """Return a function that runs inside a use, or change a class so that its tests do. Raises TypeError."""
    if inspect.isclass(target):
        _decorate_class(target, use)
        return target
    if _is_fixture(target):
        raise TypeError("put @mock_s3 below @pytest.fixture, not above it")
    if isinstance(target, staticmethod | classmethod):
        return type(target)(_decorate_function(target.__func__, use))
    if not callable(target):
        raise TypeError(f"mock_s3 decorates a function or a class, not {target!r}; its option is strict=True")
    return _decorate_function(target, use)


def _is_fixture(target: Any) -> bool:
    return hasattr(target, "_pytestfixturefunction") or hasattr(target, "_fixture_function_marker")


def _decorate_function(function: Function, use: NewUse) -> Function:
    """The result is of the same kind, because test runners decide by the kind how they call a function."""

    def call(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        with use():
            return function(*arguments, **options)

    def generate(*arguments: Any, **options: Any) -> Any:
        with use():
            return (yield from function(*arguments, **options))

    async def call_async(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        with use():
            return await function(*arguments, **options)

    async def generate_async(*arguments: Any, **options: Any) -> Any:
        with use():
            generator = function(*arguments, **options)
            try:
                async for item in generator:
                    yield item
            finally:
                await generator.aclose()

    if inspect.isasyncgenfunction(function):
        return wraps(function)(generate_async)
    if inspect.iscoroutinefunction(function):
        return wraps(function)(call_async)
    return wraps(function)(generate if inspect.isgeneratorfunction(function) else call)


def _decorate_class(kind: type, use: NewUse) -> None:
    is_unittest = hasattr(kind, "setUp")  # a mixin need not inherit from TestCase
    for name in dir(kind):
        method = inspect.getattr_static(kind, name)
        is_method = inspect.isfunction(method) or isinstance(method, staticmethod | classmethod)
        if not is_method or _is_fixture(method):
            continue
        if name.startswith("test"):
            setattr(kind, name, decorate(method, partial(use, is_test=True)))
        elif not (is_unittest or name.startswith("_") or name in PYTEST_STEPS):
            setattr(kind, name, decorate(method, use))
    (_cover_unittest_steps if is_unittest else _cover_pytest_steps)(kind, use)


def _cover_unittest_steps(kind: Any, use: NewUse) -> None:
    """A use lasts from ``setUp`` to the last cleanup of a test, and another one as long as the class."""
    run, set_up_class = _Original(kind, "run"), _Original(kind, "setUpClass")

    def run_in_use(test: Any, *arguments: Any, **options: Any) -> Any:
        with ExitStack() as stack:
            stack.enter_context(use())
            test.addCleanup(stack.close)  # an error in a cleanup fails the test, and not the whole run
            return run.of(test)(*arguments, **options)

    def set_up_class_in_use(tested: Any) -> None:
        stack = ExitStack()
        tested.addClassCleanup(stack.close)  # it is added first, so it runs last
        _set_up_class(stack.enter_context(use()), set_up_class.of(tested))

    kind.run, kind.setUpClass = run_in_use, classmethod(set_up_class_in_use)


def _cover_pytest_steps(kind: Any, use: NewUse) -> None:
    """The same for a class of pytest, which calls no teardown after a setup that has failed."""
    stacks: dict[int, ExitStack] = {}

    def set_up(original: _Original, owner: Any, argument: Any) -> None:
        with ExitStack() as stack:
            begun, step = stack.enter_context(use()), partial(original.call_as_pytest, owner, argument)
            _set_up_class(begun, step) if owner is argument else step()
            stacks[id(owner)] = stack.pop_all()

    def tear_down(original: _Original, owner: Any, argument: Any) -> None:
        with stacks.pop(id(owner), ExitStack()):
            original.call_as_pytest(owner, argument)

    steps = {name: _Original(kind, name) for name in PYTEST_STEPS}
    kind.setup_class = classmethod(lambda tested: set_up(steps["setup_class"], tested, tested))
    kind.teardown_class = classmethod(lambda tested: tear_down(steps["teardown_class"], tested, tested))
    kind.setup_method = lambda test, method=None: set_up(steps["setup_method"], test, method)
    kind.teardown_method = lambda test, method=None: tear_down(steps["teardown_method"], test, method)


def _set_up_class(use: Use, step: Callable[[], None]) -> None:
    """The tests of a class share their buckets only if the setup of the class has used S3."""
    step()
    use.keeps_state = use.has_used_s3()


class _Original:
    """A method of a class before it was replaced. The class may have inherited it, or not have had it."""

    def __init__(self, kind: type, name: str) -> None:
        self._kind, self._name, self._own = kind, name, vars(kind).get(name)

    def of(self, owner: Any) -> Any:
        """The method of an instance or a subclass, or ``None``."""
        if self._own is None:
            return getattr(super(self._kind, owner), self._name, None)
        return self._own.__get__(*((None, owner) if inspect.isclass(owner) else (owner, type(owner))))

    def call_as_pytest(self, owner: Any, argument: Any) -> None:
        """Call it, with the argument if it takes one."""
        if method := self.of(owner):
            method(argument) if inspect.signature(method).parameters else method()
