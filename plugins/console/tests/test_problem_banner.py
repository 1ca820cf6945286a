"""The problems of the store at the top of every page."""

import html
import json
import re
from dataclasses import replace

import boto3
import pytest
from bleepstore.problems import Problem, Problems

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.server import ServerProcess
from tests.support.status_client import problems

DAMAGE = Problem(kind="broken-shelf", severity="critical", text="It is broken.", remedy="Run `mend --all`.")
LOSS = Problem(kind="lost-letters", severity="warning", text="3 are lost.", remedy="Resend.", is_loss=True)


@pytest.fixture
def record(server):
    """``record(problem, ...)``: the server has these problems until the test ends."""
    records = Problems(server.directory / "data")

    def record(*added):
        for problem in added:
            records.record(problem)
        problems(server)  # runs the checks

    yield record
    for problem in records.recorded():
        records.resolve(problem.kind, problem.subject)
    problems(server)


def banner(page):
    section = re.search(r'<section id="problems".*?</section>', page.text, re.DOTALL)
    return section and section[0]


def form_of(page):
    fields = re.findall(r'<input type="hidden" name="(\w+)" value="(.*?)">', banner(page))
    return {name: html.unescape(value) for name, value in fields}


def user_with(server, name, *actions):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(**keys, region_name=server.region).client("iam", endpoint_url=server.url)
    iam.create_user(UserName=name)
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]}
    iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=json.dumps(policy))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def test_healthy_store_has_no_banner(console):
    assert banner(console.get("/")) is None


@pytest.mark.full
@pytest.mark.full
def test_only_a_trial_is_named_at_the_top_of_the_page(console, sign_in, tmp_path):
    trial = ServerProcess(tmp_path, forked=False)
    try:
        trial.start().stop()
        (trial.data / "metadata.db.trial").touch()
        assert "This store is a test restore." in sign_in(of=trial.start()).get("/").text
    finally:
        trial.kill()
    assert "is a test restore" not in console.get("/").text


def test_administrator_sees_problem_and_remedy_on_every_page(console, record, bucket):
    record(DAMAGE)
    for path in ("/", f"/buckets/{bucket}", f"/buckets/{bucket}/settings", "/users", "/buckets/missing-one"):
        page = console.get(path)
        assert "Critical:</strong> It is broken." in banner(page)
        assert "Run <code>mend --all</code>." in banner(page)
        assert "<details open>" in banner(page)
        assert "Acknowledge" not in banner(page)
        assert page.text.index('id="problems"') < page.text.index("<h1")


def test_other_accounts_see_nothing_and_ask_only_once(sign_in, record, server):
    record(DAMAGE)
    console = sign_in(SECOND)
    assert banner(console.get("/")) is None  # the sidebar asks whether to offer "Backups"
    refusals = server.log.read_text().count("GetStatus")
    assert [banner(console.get("/")) for _ in range(3)] == [None] * 3
    assert server.log.read_text().count("GetStatus") == refusals


def test_user_without_the_right_is_refused_once_a_session(sign_in, record, server):
    record(DAMAGE)
    console = sign_in(user_with(server, "without-status", "bleepstore:GetServer", "s3:ListAllMyBuckets"))
    assert banner(console.get("/")) is None
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(**keys, region_name=server.region).client("iam", endpoint_url=server.url)
    iam.put_user_policy(UserName="without-status", PolicyName="all", PolicyDocument=json.dumps(policy))
    assert banner(console.get("/")) is None  # it would be shown if the console asked again


def test_texts_are_escaped(console, record):
    markup = "<img src=x onerror=alert(1)>"
    record(replace(LOSS, subject=f'">{markup}', text=f"{markup} \udcff", remedy=f"`{markup}` `"))
    page = console.get("/")
    assert "<img src=x" not in page.text
    assert banner(page).count(html.escape(markup)) == 2


def test_backticks_are_code_only_in_the_remedy(console, record):
    record(replace(DAMAGE, text="a/Run `rm -r` now cannot be read."))
    shown = banner(console.get("/overview"))
    assert "a/Run `rm -r` now" in shown
    assert re.findall("<code>(.*?)</code>", shown) == ["mend --all"]


def test_many_problems_are_folded_with_critical_ones_first(console, record):
    record(*(replace(LOSS, kind=f"lost-{number // 10}", subject=str(number)) for number in range(60)), DAMAGE)
    shown = banner(console.get("/"))
    assert "<details>" in shown
    assert "61 problems" in shown
    assert " 1 of them critical" in shown
    assert re.findall(r'<strong class="(\w+)"', shown) == ["critical"] + ["warning"] * 49
    assert "and 11 more" in shown


@pytest.mark.parametrize("subject", ["", "a b+c%2F\nü\udcff"], ids=["plain", "strange"])
def test_loss_is_acknowledged_and_the_visitor_returns_to_the_page(console, record, server, subject):
    record(replace(LOSS, subject=subject), DAMAGE)
    form = form_of(console.get("/?bucket=x"))
    for _ in range(2):  # the second time it is gone already
        reply = console.post("/problems/acknowledge", data=form)
        assert reply.status_code == 303
        assert reply.headers["location"] == "/?bucket=x"
    assert "3 are lost" not in banner(console.get("/"))
    assert [problem["kind"] for problem in problems(server)] == [DAMAGE.kind]


def test_only_administrators_acknowledge_and_only_losses(console, sign_in, record, server):
    record(LOSS, DAMAGE)
    assert sign_in(SECOND).post("/problems/acknowledge", data={"name": LOSS.id}).status_code == 403
    assert console.post("/problems/acknowledge", data={"name": DAMAGE.id}).status_code == 400
    assert len(problems(server)) == 2
    reply = console.post("/problems/acknowledge", data={"name": LOSS.id, "next": "//other.example/"})
    assert reply.headers["location"] == "/"
