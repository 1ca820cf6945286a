from bleepstore.backoff import Backoff


def test_delay_doubles_up_to_the_maximum_and_starts_again_after_a_reset():
    backoff = Backoff(1, 60)
    assert [backoff.next_delay() for _ in range(8)] == [1, 2, 4, 8, 16, 32, 60, 60]
    backoff.reset()
    assert backoff.next_delay() == 1
    assert backoff.next_delay() == 2


def test_first_delay_does_not_exceed_the_maximum():
    assert Backoff(2, 1).next_delay() == 1
