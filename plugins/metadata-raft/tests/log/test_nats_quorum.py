"""A quorum counts as lost only if no member can bring it back. See also ``test_lost_zone.py``."""

import pytest
from bleepstore_metadata_raft.log.nats.nats_log import peer_id
from bleepstore_metadata_raft.log.nats.nats_quorum import Quorum, judge
from bleepstore_metadata_raft.problems.log_rescue import quorum_problem


def names(letters: str) -> list[str]:
    return [f"{letter}-disk" for letter in letters]


def quorum_of(group: str, answering: str, members: str, leader: str = "") -> Quorum:
    """Each letter is a server. Servers outside ``group`` are new, and know only themselves."""

    def view(letter: str) -> dict[str, object]:
        peers = names(group if letter in group else letter)
        return {"leader": leader, "replicas": [{"peer": peer_id(name)} for name in peers]}

    return judge({f"{letter}-disk": view(letter) for letter in answering}, names(members))


@pytest.mark.parametrize(
    ("arguments", "is_lost"),
    [
        pytest.param(("abcd", "cdxy", "cdxy"), True, id="half replaced"),
        pytest.param(("abcd", "cd", "cd"), True, id="half removed"),
        pytest.param(("abcdef", "de", "defx"), True, id="half replaced and one down"),
        pytest.param(("abcd", "cd", "abcd"), False, id="half down"),
        pytest.param(("abcd", "cdx", "bcdx"), False, id="one replaced and one down"),
        pytest.param(("abcde", "cdexy", "cdexy"), False, id="minority replaced during an election"),
        pytest.param(("abcd", "abcd", "a"), False, id="first start"),
        pytest.param(("abcd", "cdxy", "cdxy", "c-disk"), False, id="leader is known"),
        pytest.param(("abcd", "", "cdxy"), False, id="no answer"),
    ],
)
def test_quorum_is_lost_if_members_have_no_majority(arguments: tuple[str, ...], *, is_lost: bool) -> None:
    assert quorum_of(*arguments).is_lost == is_lost


def test_new_servers_do_not_count_for_the_lowered_quorum() -> None:
    assert quorum_of("abcd", "cdxy", "cdxy").voters == names("cd")


@pytest.mark.parametrize(
    ("answering", "members", "beginning"),
    [
        ("cdxy", "cdxy", "Run `bleepstore cluster rescue-log`"),
        ("cdx", "cdxy", "First start or remove these nodes: y."),
        ("cd", "cd", "First add nodes"),
    ],
)
def test_remedy_names_the_steps_before_the_rescue(answering: str, members: str, beginning: str) -> None:
    problem = quorum_problem(quorum_of("abcd", answering, members), len(members))
    assert problem.text.startswith("2 of the 4 Raft log servers")
    assert problem.remedy.startswith(beginning)
