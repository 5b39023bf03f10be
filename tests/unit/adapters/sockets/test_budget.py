"""Which provisional socket yields when the descriptors run out."""

from raftkafka.adapters.sockets.budget import ADDRESSES_COMPARED, LINGERING_PER_ADDRESS_MAX, RESERVE_MIN, SocketBudget


class Socket:
    def __init__(self, budget, port, address):
        self.budget, self.origin, self.is_open = budget, (port, address), True
        budget.add_provisional(self)
        budget.enforce()

    def abort(self):
        self.is_open = False
        self.budget.remove(self)


def test_many_hosts_on_one_port_displace_nothing_on_another():
    budget = SocketBudget(8, only_reserve=True)
    health = Socket(budget, "HTTP", "probe")
    for number in range(50):
        Socket(budget, "SSL", f"host-{number}")
    assert (health.is_open, len(budget)) == (True, RESERVE_MIN)


def test_a_flood_displaces_itself_however_many_hosts_came_before():
    budget = SocketBudget(6 * ADDRESSES_COMPARED)
    others = [Socket(budget, "SSL", f"host-{number}") for number in range(2 * ADDRESSES_COMPARED)]
    flood = [Socket(budget, "SSL", "flood") for _ in range(6 * ADDRESSES_COMPARED)]
    assert all(each.is_open for each in others)
    assert not flood[0].is_open


def test_lingering_sockets_are_few_and_yield_first():
    budget = SocketBudget(8, only_reserve=True)
    for _ in range(20):
        budget.add_lingering(Socket(budget, "PLAINTEXT", "host"))
    assert len(budget) == LINGERING_PER_ADDRESS_MAX
    fresh = [Socket(budget, "SSL", "host") for _ in range(RESERVE_MIN)]
    assert (sum(each.is_open for each in fresh), len(budget)) == (RESERVE_MIN, RESERVE_MIN)
