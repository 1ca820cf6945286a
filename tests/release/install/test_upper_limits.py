"""``make test-newest`` finds each dependency that has an upper limit."""

from tests.release.install.upper_limits import limited, our_requirements


def test_each_kind_of_upper_limit_is_found():
    requirements = ["a>=1,<2", "b<=2; sys_platform == 'darwin'", "c~=1.2", "d==1.*; extra == 'sqs'"]
    assert limited([*requirements, "e>=1,!=1.1", "f", "bleepstore-core==0.5.0"]) == ["a", "b", "c", "d"]


def test_limits_of_the_installed_distributions_are_found():
    assert "uvicorn" in limited(our_requirements())
