"""The screens of a folder: list, grid, selection, the menu of a row, and the question before a deletion."""

import pytest

from tests.features.browser.console_picture import photo
from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST

pytestmark = pytest.mark.system

FOLDER = "/buckets/team-files?prefix=2026/"
LIST = f"{FOLDER}&view=list"
GRID = f"{FOLDER}&view=grid"
OTHERS = "budget.xlsx contract.pdf demo.mp4 interview.mp3 notes.md setup.py site.zip talk.pptx unknown.bin"
SELECT = "for (const box of [...document.querySelectorAll('#objects tbody input')].slice(1, 5)) box.click();"
SCREENS = {
    "question before a restore": Screen(
        "/buckets/suspended/versions?key=notes.md", ".question", "$('[name=version]').click()"
    ),
    "grid": Screen(GRID, "[data-key$='IMG_2.jpg'] img"),
    "selection in the grid": Screen(GRID, "#list .count:not(:empty)", SELECT),
    "list": Screen(LIST, "#objects"),
    "menu of a row": Screen(LIST, "tr #row-menu", SELECT + "$('[data-key] .more button').click()"),
    "all pages": Screen(
        "/buckets/team-files?prefix=2026/Logs/&view=list",
        ".everything:not([hidden])",
        "$('#list .all').click()",
    ),
    "question in a dialog": Screen(
        LIST, "dialog .question", SELECT + "$('#list [data-action=delete]').click()"
    ),
}


@pytest.fixture(scope="module")
def files(s3):
    s3.create_bucket(Bucket="team-files")
    s3.put_bucket_versioning(Bucket="team-files", VersioningConfiguration={"Status": "Enabled"})
    contents = {f"IMG_{number}.jpg": photo(number, 400) for number in (1, 2, 3, 10, 11, 12)}
    contents |= {name: name.encode() * 400 for name in OTHERS.split()}
    contents |= {f"Logs/{number}.log": b"line\n" for number in range(201)}
    contents |= {"Drafts/": b"", "Summer holidays in the north of Norway/a": b"x", "long name " * 12: b""}
    for name, content in contents.items():
        s3.put_object(Bucket="team-files", Key=f"2026/{name}", Body=content)
    s3.create_bucket(Bucket="suspended")
    for status in ("Enabled", "Suspended"):
        s3.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": status})
        s3.put_object(Bucket="suspended", Key="notes.md", Body=status)


@pytest.mark.usefixtures("files")
@pytest.mark.parametrize("name", SCREENS)
def test_folder_screen_has_no_faults(browser, server, name):
    open_screen(browser, server.console, FIRST, SCREENS[name])
    assert faults_of_screen(browser, name) == []


def test_menu_deletes_its_row_and_not_the_selection(browser, server, s3, make_bucket):
    bucket = make_bucket()
    markup = "<img src=x onerror=alert(1)>"
    for key in (f"{markup}/a", "selected"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    action = (
        "$('[name=key]').click(); $('[data-folder] .more button').click(); $('#row-menu .danger').click()"
    )
    open_screen(browser, server.console, FIRST, Screen(f"/buckets/{bucket}", "dialog .question", action))
    assert (
        browser.run("return document.querySelector('.question ul').textContent.trim()")
        == f"{markup}1 object, 1 B"
    )
    browser.run("document.querySelector('.question .danger').click()")
    notice = browser.wait("return document.querySelector('.notice span')?.textContent")
    assert notice == f"Deleted {markup}/ (1 object)."
    assert [each["Key"] for each in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["selected"]


COVERED_CONTROLS = """
const controls = document.querySelectorAll(".creating :is(label, button), #list .about :is(a, .hint)");
const isShown = (control) => control.checkVisibility({visibilityProperty: true});
const isCovered = (control) => {
  const {left, right, top, height} = control.getBoundingClientRect();
  return [left + 3, right - 3].some((x) => !control.contains(document.elementFromPoint(x, top + height / 2)));
};
return [...controls].filter(isShown).filter(isCovered).map((control) => control.textContent);
"""


@pytest.mark.usefixtures("files")
def test_upload_buttons_and_toolbar_do_not_cover_each_other(browser, server):
    open_screen(browser, server.console, FIRST, SCREENS["list"])
    middle = "const box = document.querySelector(arguments[0]).getBoundingClientRect();"
    middle += "return box.y + box.height / 2"
    for width in (320, 360, 660, 800, 1030, 1190, 1280):
        browser.look(width=width)
        browser.run("await new Promise(requestAnimationFrame)")
        assert browser.run(COVERED_CONTROLS) == [], width
    assert browser.run(middle, ".upload .main") == pytest.approx(browser.run(middle, ".views"), abs=4)
