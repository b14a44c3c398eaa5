"""Shares: the one scheme that rations a node's time, traffic and memory among the members.

Whoever causes work has an account, which is checked before the work is done. A cost that is known
only afterwards can leave it in debt. The account refills at a fixed rate, up to a fixed amount (a
token bucket). A quiet member therefore saves little, and a greedy one waits. The caller passes the
time, in any unit that never runs backwards.
"""

from collections.abc import Hashable, Iterable


class Shares:
    """Accounts by key. Each starts with `burst`, and regains `rate` per unit of time up to that.

    With a rate of 0, an account counts things that a member holds, and a negative cost returns one.
    """

    def __init__(self, rate: float, burst: float) -> None:
        self._rate, self._burst = rate, burst
        #: By key: the amount that the account lacked after its last charge, and that charge's time.
        self._spent: dict[Hashable, tuple[float, float]] = {}

    def find_balance(self, key: Hashable, now: float) -> float:
        """Return the amount in an account. It is negative if the account is in debt."""
        return self._burst - self._find_spent(key, now)

    def find_wait(self, key: Hashable, now: float) -> float:
        """Return the time until an account has paid its debt, or 0. The rate must be positive."""
        debt = self._find_spent(key, now) - self._burst
        return debt / self._rate if debt > 0 else 0.0

    def allows(self, key: Hashable, now: float) -> bool:
        """Tell whether an account has anything left."""
        return self._find_spent(key, now) < self._burst

    def charge(self, key: Hashable, cost: float, now: float) -> None:
        """Take `cost` from an account, which may go into debt."""
        spent = self._find_spent(key, now) + cost
        if spent > 0:
            self._spent[key] = spent, now
        else:
            self._spent.pop(key, None)

    def take(self, key: Hashable, cost: float, now: float) -> bool:
        """Charge an account if it has anything left, and tell whether it had.

        A cost above `burst` thus passes too, and the account then waits longer.
        """
        if is_allowed := self.allows(key, now):
            self.charge(key, cost, now)
        return is_allowed

    def _find_spent(self, key: Hashable, now: float) -> float:
        if key not in self._spent:
            return 0.0
        spent, charged_at = self._spent[key]
        if now > charged_at:  # a node comes here ten times for each message, and `max` is slow
            spent -= (now - charged_at) * self._rate
        return spent if spent > 0 else 0.0


class Turns:
    """Equal shares of one worker, which never idles while somebody waits.

    The accounts run on a virtual clock, which advances only as fast as waiting members are served.
    This is start-time fair queueing (Goyal, Vin and Cheng, SIGCOMM 1996).
    """

    def __init__(self) -> None:
        self._shares, self._clock = Shares(rate=1, burst=0), 0.0

    def choose[Key: Hashable](self, keys: Iterable[Key]) -> Key:
        """Return the key with the least debt, and the first of several. Its turn starts."""
        key, *others = keys
        if others:
            key = min(key, *others, key=lambda key: self._shares.find_wait(key, self._clock))
        self._clock += self._shares.find_wait(key, self._clock)
        return key

    def charge(self, key: Hashable, cost: float) -> None:
        """Charge the work of a turn."""
        self._shares.charge(key, cost, self._clock)
