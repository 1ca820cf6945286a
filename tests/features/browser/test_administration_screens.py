"""Jobs, groups and policies pass the checks of `screen_checks.py`, and their scripts work."""

import json

import pytest
from bleepstore.client.rights import call_to_grant

from tests.features.browser.screen_checks import HELPERS, Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import connect
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

LONG = "a_long_name_without_any_spaces_" * 3 + ".jpg"
EDITOR = "/users/policies/edit?group=editors&name=drafts"
CREATE = """
const body = new URLSearchParams({action: "tag", tags: "kind=photo", folder: "2026/", key: "missing.jpg"});
const {url} = await fetch("/buckets/photos/jobs", {method: "POST", body});
"""
START = "await fetch(`${url}/confirm`, {method: 'POST'});"
SCREENS = {
    "new job": Screen("/jobs/new?path=photos/2026", "#action-copy:checked", "$('#action-copy').click()"),
    "selection": Screen(
        "/buckets/photos?prefix=2026/",
        ".job-actions",
        "$('#list .all').click(); $('#list [data-action=job]').click()",
    ),
    "search results": Screen("/buckets/photos/search?text=IMG_1", ".job-for-results"),
    "confirmation": Screen("/jobs", ".job-objects", f"(async () => {{ {CREATE} location = url; }})()"),
    # The page of a running job reloads itself, which would interrupt the checks.
    "failures": Screen(
        "/jobs",
        "main:not(:has([data-job])) .job-failures",
        f"(async () => {{ {CREATE} {START} location = url; }})()",
    ),
    "jobs": Screen("/jobs", "main .bar"),
    "group": Screen("/users/groups?group=editors", ".panel details[open]", "unfold()"),
    "user with groups": Screen("/users?user=kim", ".join"),
    "policies": Screen("/users/policies?who=kim&action=s3:PutObject&resource=photos/drafts/a", ".allowed"),
    "new policy": Screen("/users/policies/edit", ".line-numbers:not([hidden])"),
    "explained draft": Screen(
        EDITOR,
        ".denied",
        "$('[name=who]').value = 'kim'; $('[name=resource]').value = 'photos/private/a';"
        "$('.request-check button').click()",
    ),
    "mistake": Screen(
        "/buckets/photos/policy",
        "[role=alert] a",
        """$('#document').value = '{\\n  "Statement": [],\\n}'; $('[value=save]').click()""",
    ),
}


@pytest.fixture(scope="module")
def console(tmp_path_factory):
    settings = {"groups": {"analysts": {"rights": ["read-only"]}}}
    server = ServerProcess(tmp_path_factory.mktemp("administration"), settings=settings)
    try:
        server.start()
        s3 = connect(server.url, "s3", FIRST)
        iam = connect(server.url, "iam", FIRST)
        s3.create_bucket(Bucket="photos")
        for name in (LONG, *(f"IMG_{number}.jpg" for number in range(12))):
            s3.put_object(Bucket="photos", Key=f"2026/{name}", Body=b"")
        document = policy(allow("s3:PutObject", "photos/drafts/*"), deny("s3:*", "photos/private/*"))
        iam.create_policy(PolicyName="uploads", PolicyDocument=document)
        for name in ("editors", "guests"):
            iam.create_group(GroupName=name)
        iam.put_group_policy(GroupName="editors", PolicyName="drafts", PolicyDocument=document)
        iam.put_group_policy(GroupName="editors", **call_to_grant("read-only", "photos")[1])
        for name in ("kim", "alex"):
            iam.create_user(UserName=name)
        iam.add_user_to_group(GroupName="editors", UserName="kim")
        yield server.console
    finally:
        server.kill()


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_faults(browser, console, name):
    open_screen(browser, console, FIRST, SCREENS[name])
    assert faults_of_screen(browser, name) == []


def test_job_for_results_has_the_typed_search_and_shows_its_end(browser, console):
    typing = "$('#search [name=text]').value = 'IMG_1'; $('#search').requestSubmit()"
    open_screen(browser, console, FIRST, Screen("/buckets/photos", "#found tbody tr", typing))
    for action, shown in (
        ("$('.job-for-results').click()", ".job-actions"),
        ("$('[name=added_tags]').value = 'a=1'; $('.job button.main').click()", ".job-objects"),
        ("$('.job button.main').click()", ".job .badge.good"),
    ):
        browser.run(f"{HELPERS} setTimeout(() => {{ {action} }})")
        browser.wait("return !!document.querySelector(arguments[0])", shown)
    assert "3 succeeded, 0 failed" in browser.run("return document.querySelector('.job').textContent")


def test_link_of_mistake_selects_its_line(browser, console):
    open_screen(browser, console, FIRST, SCREENS["mistake"])
    selected = """
    document.querySelector("[data-line]").click();
    const {value, selectionStart, selectionEnd} = document.activeElement;
    return value.slice(selectionStart, selectionEnd);
    """
    assert browser.run(selected) == '  "Statement": [],'


def test_typed_policy_is_offered_again_after_new_sign_in_until_it_is_saved(browser, console):
    path = "/users/policies/edit?user=alex&name=own"
    text = policy(allow("s3:Get*"))
    typing = f"$('#document').value = {json.dumps(text)}; $('#document').dispatchEvent(new Event('input'));"
    open_screen(
        browser,
        console,
        FIRST,
        Screen(path, "#document.typed", f"{typing} $('#document').className = 'typed'"),
    )
    open_screen(browser, console, FIRST, Screen(path, "#unsaved:not([hidden])"))
    saving = "$('#unsaved button').click(); $('[value=save]').click()"
    open_screen(browser, console, FIRST, Screen(path, ".notice", saving))
    assert json.loads(browser.run("return document.querySelector('#document').value")) == json.loads(text)
    assert browser.run("return document.querySelector('#unsaved').hidden")
