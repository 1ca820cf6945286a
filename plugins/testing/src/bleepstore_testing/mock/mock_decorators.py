"""Wraps the functions and classes that the mocks decorate. It imports neither unittest nor pytest."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from bleepstore_testing.mock.mock_uses import Use

Function = Callable[..., Any]
_PYTEST_USES: dict[int, ExitStack] = {}
"""The uses between a setup and its teardown, by the id of the class or instance."""


class NewUse(Protocol):
    def __call__(
        self, *, strict: bool | None = None, is_test: bool = False
    ) -> AbstractContextManager[Use]: ...


def decorate(target: Any, use: NewUse) -> Any:
    """Return a function that runs inside a use, or change a class so that its tests do. Raises TypeError."""
    if inspect.isclass(target):
        _decorate_class(target, use)
        return target
    if _is_fixture(target):
        raise TypeError("put @mock_aws or @mock_s3 below @pytest.fixture, not above it")
    if isinstance(target, staticmethod | classmethod):
        return type(target)(_decorate_function(target.__func__, use))
    if not callable(target):
        raise TypeError(f"the mock decorates a function or a class, not {target!r}; use strict= or config=")
    return _decorate_function(target, use)


def _is_fixture(target: Any) -> bool:
    return hasattr(target, "_pytestfixturefunction") or hasattr(target, "_fixture_function_marker")


def _decorate_function(function: Function, use: NewUse) -> Function:
    """Wrap a function in a use of the mock.

    The result is of the same kind, because test runners decide by the kind how they call a function.
    """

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


def _decorate_class(kind: Any, use: NewUse) -> None:
    """Make the tests of a class use the mock.

    Subclasses are decorated too, because they may add tests and replace the setup.
    """
    kind._mock_s3_use = staticmethod(use)  # a subclass with its own decorator replaces the options
    is_unittest = hasattr(kind, "setUp")  # a mixin need not inherit from TestCase
    inner = [
        value for name, value in vars(kind).items() if name.startswith("Test") and inspect.isclass(value)
    ]
    for name in dir(kind):
        method = inspect.getattr_static(kind, name)
        is_method = inspect.isfunction(method) or isinstance(method, staticmethod | classmethod)
        if not is_method or _is_fixture(method):
            continue
        if name.startswith("test"):  # it gets its options from the use of its setup
            setattr(kind, name, decorate(method, partial(use, strict=None, is_test=True)))
        elif not (is_unittest or name.startswith(("_", "setup_", "teardown_"))):
            setattr(kind, name, decorate(method, use))
    if is_unittest:
        _cover_unittest_steps(kind)
    else:
        for scope in ("class", "method"):
            if not inner or hasattr(kind, f"setup_{scope}") or hasattr(kind, f"teardown_{scope}"):
                _cover_pytest_steps(kind, scope)  # pytest would repeat added steps for inner classes
    for inner_kind in inner:
        _decorate_class(inner_kind, use)
    original = _Original(kind, "__init_subclass__")

    def decorate_subclass(subclass: Any, /, **options: Any) -> None:
        original.of(subclass)(**options)
        if "_mock_s3_use" not in vars(subclass):
            _decorate_class(subclass, subclass._mock_s3_use)

    kind.__init_subclass__ = classmethod(decorate_subclass)


def _cover_unittest_steps(kind: Any) -> None:
    """Wrap setup and teardown of a unittest class.

    A use lasts from ``setUp`` to the last cleanup of a test, and another one as long as the class.
    """
    run = _Original(kind, "run")
    set_up_class = _Original(kind, "setUpClass")

    def run_in_use(test: Any, *arguments: Any, **options: Any) -> Any:
        with ExitStack() as stack:
            stack.enter_context(test._mock_s3_use())
            test.addCleanup(stack.close)  # an error in a cleanup fails the test, and not the whole run
            return run.of(test)(*arguments, **options)

    def set_up_class_in_use(tested: Any) -> None:
        stack = ExitStack()
        tested.addClassCleanup(stack.close)  # it is added first, so it runs last
        _set_up_class(stack.enter_context(tested._mock_s3_use()), set_up_class.of(tested))

    kind.run = run_in_use
    kind.setUpClass = classmethod(set_up_class_in_use)


def _cover_pytest_steps(kind: Any, scope: str) -> None:
    """Wrap setup and teardown of a pytest class. pytest calls no teardown after a failed setup."""
    setup, teardown = (_Original(kind, f"{step}_{scope}") for step in ("setup", "teardown"))

    def set_up(owner: Any, method: Any = None) -> None:
        step = partial(setup.call_as_pytest, owner, method or owner)
        if id(owner) in _PYTEST_USES:  # the setup of a subclass has called this one
            return step()
        stack = _PYTEST_USES[id(owner)] = ExitStack()
        try:
            use = stack.enter_context(owner._mock_s3_use())
            return _set_up_class(use, step) if scope == "class" else step()
        except BaseException:
            with _PYTEST_USES.pop(id(owner)):
                raise

    def tear_down(owner: Any, method: Any = None) -> None:
        with _PYTEST_USES.pop(id(owner), ExitStack()):
            teardown.call_as_pytest(owner, method or owner)

    setattr(kind, f"setup_{scope}", classmethod(set_up) if scope == "class" else set_up)
    setattr(kind, f"teardown_{scope}", classmethod(tear_down) if scope == "class" else tear_down)


def _set_up_class(use: Use, step: Callable[[], None]) -> None:
    """Run the setup of a class.

    The tests of a class share their buckets only if the setup of the class has used S3.
    """
    step()
    use.keeps_state = use.has_used_s3()


class _Original:
    """A method of a class before it was replaced. The class may have inherited it, or not have had it."""

    def __init__(self, kind: type, name: str) -> None:
        self._kind = kind
        self._name = name
        self._own = vars(kind).get(name)

    def of(self, owner: Any) -> Any:
        """The method of an instance or a subclass, or ``None``."""
        if self._own is None:
            return getattr(super(self._kind, owner), self._name, None)
        return self._own.__get__(*((None, owner) if inspect.isclass(owner) else (owner, type(owner))))

    def call_as_pytest(self, owner: Any, argument: Any) -> None:
        """Call the method, with the argument if it takes one."""
        method = self.of(owner)
        knows_nose = getattr(sys.modules.get("pytest"), "version_tuple", (8,)) < (8,)
        if method is None and knows_nose and self._name.endswith("_method"):
            method = getattr(owner, self._name.removesuffix("_method"), None)
        if method is not None:
            method(argument) if inspect.signature(method).parameters else method()
