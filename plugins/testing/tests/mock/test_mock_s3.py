"""The forms of ``mock_s3``, and the state with which each use begins."""

import asyncio
import inspect
import multiprocessing
import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import boto3
import pytest
from bleepstore.testing import mock_s3
from botocore.exceptions import ClientError

pytestmark = pytest.mark.usefixtures("mock_server")

VARIABLE = "AWS_ENDPOINT_URL_S3"


@pytest.fixture(scope="module")
def s3():
    """A client that exists before each use. Without the mock, it reaches only a closed port."""
    keys = {"aws_access_key_id": "invented", "aws_secret_access_key": "invented"}
    return boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:0", **keys)


def names(s3) -> list[str]:
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def add(s3, name: str) -> list[str]:
    s3.create_bucket(Bucket=name)
    return names(s3)


def run(*cases: type) -> unittest.TestResult:
    result = unittest.TestResult()
    unittest.TestSuite(map(unittest.defaultTestLoader.loadTestsFromTestCase, cases)).run(result)
    assert VARIABLE not in os.environ
    return result


def problems(result: unittest.TestResult) -> list[str]:
    return [text for _, text in (*result.errors, *result.failures)]


def test_each_outermost_use_begins_empty_on_the_same_server(s3):
    @mock_s3
    def decorated(name):
        return add(s3, name), mock_s3.endpoint

    with mock_s3() as server:
        assert add(s3, "first") == ["first"]
        assert decorated("inner") == (["first", "inner"], server.endpoint)
        assert names(s3) == ["first", "inner"]
    assert decorated("second") == (["second"], server.endpoint)
    started = mock_s3()
    assert started.start() is server
    assert started.requests() == []
    assert names(s3) == []
    started.stop()
    assert VARIABLE not in os.environ


def test_wrappers_keep_the_kind_and_signature_of_functions(s3):
    @mock_s3()
    async def coroutine(name):
        return await asyncio.to_thread(add, s3, name)

    @mock_s3
    def generator(name):
        yield add(s3, name)
        yield names(s3)

    @mock_s3
    async def async_generator(name):
        yield add(s3, name)
        yield names(s3)

    async def collect():
        return [item async for item in async_generator("three")]

    assert inspect.iscoroutinefunction(coroutine)
    assert inspect.isgeneratorfunction(generator)
    assert inspect.isasyncgenfunction(async_generator)
    assert coroutine.__name__ == "coroutine"
    assert str(inspect.signature(coroutine)) == "(name)"
    assert asyncio.run(coroutine("one")) == ["one"]
    assert list(generator("two")) == [["two"], ["two"]]
    assert asyncio.run(collect()) == [["three"], ["three"]]
    assert VARIABLE not in os.environ


@mock_s3
@mock.patch("os.getlogin")
def test_decorated_test_gets_its_patches_and_fixtures(getlogin, s3):
    assert os.getlogin is getlogin
    assert add(s3, "photos") == ["photos"]


@mock_s3
def test_mock_has_the_methods_of_its_server(s3):
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="cat", Body=b"x")
    written = s3.head_object(Bucket="photos", Key="cat")["LastModified"]
    with mock_s3.fail("GetObject", error="AccessDenied"), pytest.raises(ClientError, match="AccessDenied"):
        s3.get_object(Bucket="photos", Key="cat")
    mock_s3.age("photos", days=2)
    with ThreadPoolExecutor() as pool, mock_s3.hold("HeadObject") as hold:
        head = pool.submit(s3.head_object, Bucket="photos", Key="cat")
        hold.wait()
    assert (written - head.result()["LastModified"]).days == 2
    assert [request.status for request in mock_s3.requests("GetObject")] == [403]


@mock_s3
def test_events_of_an_invented_queue_can_be_read(s3):
    arn = "arn:aws:sqs:us-east-1:123456789012:jobs"
    rules = {"QueueConfigurations": [{"QueueArn": arn, "Events": ["s3:ObjectCreated:*"]}]}
    s3.create_bucket(Bucket="photos")
    s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration=rules)
    s3.put_object(Bucket="photos", Key="cat", ServerSideEncryption="aws:kms", SSEKMSKeyId="invented")
    assert [event["s3"]["object"]["key"] for event in mock_s3.events("photos", arn)] == ["cat"]


def test_unused_fault_fails_the_use_but_hides_no_error(s3):
    with pytest.raises(AssertionError, match="matched no request"), mock_s3():
        mock_s3.fail("GetObject")
    with pytest.raises(KeyError), mock_s3():  # noqa: PT012 - the fault must exist before the error
        mock_s3.fail("ListBuckets")
        raise KeyError
    with mock_s3():
        assert names(s3) == []


def test_strict_use_refuses_unknown_keys_and_passes_that_on(s3):
    def is_refused() -> bool:
        try:
            s3.list_buckets()
        except ClientError as error:
            return error.response["Error"]["Code"] == "InvalidAccessKeyId"
        return False

    with mock_s3():
        assert mock_s3(strict=True)(is_refused)()
        assert not is_refused()
    with mock_s3(strict=True):
        assert mock_s3(is_refused)()
        assert not mock_s3(is_refused, strict=False)()
        assert is_refused()
    assert not mock_s3(is_refused)()


def test_wrong_uses_name_their_remedy():
    with pytest.raises(RuntimeError, match="needs an active mock"):
        mock_s3.fail("GetObject")
    with pytest.raises(RuntimeError, match=r"without start\(\)"):
        mock_s3().stop()
    with pytest.raises(TypeError, match="a function or a class"):
        mock_s3({"core": {}})
    with pytest.raises(TypeError, match="core must be a dictionary"):
        mock_s3(config={"core": True})
    with pytest.raises(TypeError, match=r"call start\(reset=False\)"):
        mock_s3(reset=False)
    with pytest.raises(TypeError, match=r"below @pytest\.fixture"):
        mock_s3(pytest.fixture(lambda: None))


@pytest.mark.parametrize("reset", [True, False])
@pytest.mark.parametrize("remove_data", [True, False])
def test_state_continues_only_if_stop_keeps_it_and_start_does_not_reset(s3, remove_data, reset):
    expected = [] if remove_data or reset else ["photos"]
    first = mock_s3()
    second = mock_s3()
    first.start()
    add(s3, "photos")
    first.stop(remove_data=remove_data)
    assert VARIABLE not in os.environ
    second.start(reset=reset)
    buckets = names(s3)
    second.stop()
    assert buckets == expected
    mock_s3()(add, remove_data=remove_data)(s3, "photos")
    assert mock_s3()(names, reset=reset)(s3) == expected


def test_inner_use_neither_keeps_nor_removes_the_state(s3):
    with mock_s3():
        mock_s3(add)(s3, "photos")
        assert mock_s3(names, remove_data=False)(s3) == ["photos"]
    assert mock_s3(names, reset=False)(s3) == []


def test_config_of_moto_is_accepted_in_each_form(s3):
    core = {"mock_credentials": False, "reset_boto3_session": True, "service_whitelist": ["s3", "sqs"]}
    core["passthrough"] = {"services": ["dynamodb"], "urls": ["localhost:8000/*"]}
    config = {"core": core, "lambda": {"use_docker": False}}
    assert mock_s3(config=config)(add)(s3, "one") == ["one"]
    assert mock_s3(add, config)(s3, "two") == ["two"]
    with mock_s3(config={"core": {"service_whitelist": None}}):
        assert names(s3) == []


@pytest.mark.parametrize(
    "core",
    [
        {"passthrough": {"services": ["s3"]}},
        {"passthrough": {"urls": ["s3.amazonaws.com/bucket*"]}},
        {"service_whitelist": ["sqs"]},
    ],
)
def test_config_that_excludes_s3_is_refused_with_a_remedy(core):
    with pytest.raises(ValueError, match=rf"core\.{next(iter(core))}.* stop\(remove_data=False\)"):
        mock_s3(config={"core": core})


@pytest.mark.full
def test_killed_server_is_replaced(s3):
    with mock_s3() as server:
        server._process.kill()
        server._process.wait()
    with mock_s3():
        assert add(s3, "photos") == ["photos"]


def use_in_child(replies) -> None:
    with mock_s3() as server:
        replies.send((server.endpoint, names(boto3.client("s3"))))


@pytest.mark.full
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
def test_forked_child_shares_an_active_server_and_never_resets_an_idle_one(s3):
    def in_child():
        receiver, sender = multiprocessing.Pipe(duplex=False)
        child = multiprocessing.get_context("fork").Process(target=use_in_child, args=(sender,))
        child.start()
        child.join()
        assert child.exitcode == 0
        return receiver.recv()

    with mock_s3() as server:
        add(s3, "photos")
        assert in_child() == (server.endpoint, ["photos"])
    endpoint, buckets = in_child()
    assert endpoint != server.endpoint
    assert buckets == []
    assert "photos" in server._request("GET", "")


def test_unittest_class_shares_state_from_set_up_to_the_cleanups_of_one_test(s3):
    seen = []

    class Inherited:
        def test_inherited(self):
            seen.append(add(s3, "inherited"))

    @mock_s3
    class Base(Inherited, unittest.TestCase):
        def setUp(self):
            add(s3, "base")
            self.addCleanup(lambda: seen.append(len(names(s3))))

        def test_outage(self):
            assert mock_s3.requests() == []
            mock_s3.fail("ListBuckets", error="AccessDenied")
            with pytest.raises(ClientError):
                names(s3)

        @classmethod
        def tearDownClass(cls):
            seen.append(os.environ[VARIABLE] == mock_s3.endpoint)

    class Derived(Base):
        test_inherited = test_outage = None

        def setUp(self):
            add(s3, "derived")

        def test_new(self):
            seen.append(names(s3))

    assert problems(run(Base, Derived)) == []
    assert seen == [["base", "inherited"], 2, 1, True, ["derived"], True]


def test_unittest_class_whose_class_set_up_uses_s3_keeps_its_buckets(s3):
    seen = []

    @mock_s3
    class Shared(unittest.TestCase):
        @classmethod
        def setUpClass(cls):
            add(s3, "shared")
            cls.addClassCleanup(s3.delete_bucket, Bucket="shared")

        def test_1(self):
            seen.append(add(s3, "one"))

        def test_2(self):
            seen.append(names(s3))

    @mock_s3
    class Later(unittest.IsolatedAsyncioTestCase):
        async def asyncSetUp(self):
            add(s3, "later")

        async def test_async(self):
            seen.append(names(s3))

    assert problems(run(Shared, Later)) == []
    assert seen == [["one", "shared"], ["one", "shared"], ["later"]]


def test_unittest_failures_and_skips_end_their_use():
    @mock_s3
    class Mistakes(unittest.TestCase):
        def test_unused_fault(self):
            mock_s3.fail("GetObject")

        @unittest.skip("on purpose")
        def test_skipped(self): ...

    @mock_s3
    class Broken(unittest.TestCase):
        @classmethod
        def setUpClass(cls):
            raise KeyError("of the class")

        def test_never_runs(self): ...

    result = run(Mistakes, Broken)
    error, failure = problems(result)
    assert "of the class" in error
    assert "matched no request" in failure
    assert len(result.skipped) == 1


@mock_s3
class TestClassOfPytest:
    def setup_method(self):
        mock_s3.create_bucket("of-setup")

    def teardown_method(self, method):
        mock_s3.delete_bucket(method.__name__.replace("_", "-"))

    @pytest.fixture
    def stored(self, s3):
        add(s3, "of-fixture")

    @pytest.mark.parametrize("turn", [1, 2])
    def test_begins_with_its_setup(self, s3, stored, turn):
        assert add(s3, f"turn-{turn}") == ["of-fixture", "of-setup", f"turn-{turn}"]


@mock_s3
class TestClassOfPytestWithSharedBucket:
    def setup_class(cls):  # pytest allows this without @classmethod
        mock_s3.create_bucket("shared")

    @pytest.mark.parametrize("turn", [1, 2])
    def test_has_the_bucket_of_its_class(self, s3, turn):
        assert names(s3) == ["shared"]


@mock_s3
class TestUnittestInsideFixture(unittest.TestCase):
    @pytest.fixture(autouse=True)
    def outer_use(self, s3):
        with mock_s3():
            add(s3, "of-fixture")
            self.s3 = s3
            yield

    def test_has_the_bucket_of_the_fixture(self):
        assert names(self.s3) == ["of-fixture"]


def test_methods_of_other_classes_are_uses(s3):
    @mock_s3
    class Uploader:
        @staticmethod
        def create(name):
            return add(s3, name)

    assert Uploader.create("one") == ["one"]
    assert Uploader().create("two") == ["two"]


def test_subclasses_are_covered_from_their_own_setup(s3):
    seen = []

    @mock_s3(strict=True)
    class Mixin:
        def test_names(self):
            seen.append(names(s3))

    @mock_s3(strict=False)
    class OwnSetUp(Mixin, unittest.TestCase):
        def setUp(self):
            add(s3, "of-set-up")

    class OwnClassSetUp(OwnSetUp):
        @classmethod
        def setUpClass(cls):
            super().setUpClass()
            add(s3, "of-class")

    assert problems(run(OwnSetUp, OwnClassSetUp)) == []
    assert seen == [["of-set-up"], ["of-class", "of-set-up"]]


class TestSubclassOfPytestWithoutSuper(TestClassOfPytest):
    @classmethod
    def setup_class(cls):
        assert VARIABLE in os.environ

    def setup_method(self):
        mock_s3.create_bucket("of-setup")

    def teardown_method(self): ...


@mock_s3
class TestOuterClass:
    class TestInnerClass:
        def setup_method(self):
            self.setups = getattr(self, "setups", 0) + 1
            mock_s3.create_bucket("inner")

        def test_has_one_setup(self, s3):
            assert self.setups == 1
            assert names(s3) == ["inner"]


@pytest.mark.full
def test_patches_of_the_test_do_not_reach_the_start_of_the_server(mock_server, tmp_path, s3):
    mock_server._stop()
    with (
        mock.patch("tempfile.mkdtemp", return_value=str(tmp_path)),
        mock.patch("subprocess.Popen"),
        mock_s3(),
    ):
        assert add(s3, "photos") == ["photos"]
        assert list(tmp_path.iterdir()) == []


def test_setup_with_the_name_of_nose_runs_as_in_pytest_7(s3, monkeypatch):
    @mock_s3
    class Old:
        def setup(self):
            add(s3, "of-nose")

    monkeypatch.setattr(pytest, "version_tuple", (7, 4, 4))
    test = Old()
    Old.setup_class()
    test.setup_method()
    buckets = names(s3)
    test.teardown_method()
    Old.teardown_class()
    assert buckets == ["of-nose"]
    assert VARIABLE not in os.environ
