"""Changes to the product's rules of claims and vouching, which the ledger's judges must notice.

Each function returns a context manager that patches the product.
"""

import functools
from unittest import mock

from tmesh.fusion.blocks import kind
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.replica import Replica
from tmesh.payments.validity import number_claims


def count_vouchers_apart():
    """Mark each entry that has enough vouchers, whatever those say of the entries before it."""
    mark_entries = kind.mark_entries

    def mark_each_alone(agenda, vouched, needed):
        for leaf in dict.fromkeys(agenda.leaves):
            yield from mark_entries(agenda, [{leaf} & set(own) for own in vouched], needed)

    return mock.patch.object(kind, "mark_entries", mark_each_alone)


def change_threshold(change):
    mark_entries = kind.mark_entries

    def mark_with_fewer(agenda, vouched, needed):
        return mark_entries(agenda, vouched, change(needed))

    return mock.patch.object(kind, "mark_entries", mark_with_fewer)


def vouch_against_agenda():
    choose_candidates = Replica.choose_candidates

    def choose_blindly(replica, heard):
        replica.state.check_agenda = list
        choose_candidates(replica, heard)
        del replica.state.check_agenda

    return mock.patch.object(Replica, "choose_candidates", choose_blindly)


def vouch_by_id():
    return mock.patch.object(SignedTransfer, "leaf", SignedTransfer.id)


def group_transitively():
    """Give each entry one claim: its group of version 1, numbered in the way of version 2."""

    def number_groups(checked, version):
        groups = number_claims(checked, 1)
        order = list(dict.fromkeys(filter(None, groups)))
        renumbered = [(order.index(group),) if group else () for group in groups]
        return groups if version == 1 else renumbered

    return mock.patch("tmesh.payments.replica.number_claims", number_groups)


FAULTS = {
    "vouchers not in common": count_vouchers_apart,
    "threshold 2f + 1": functools.partial(change_threshold, lambda _: 3),  # for f = 1
    "threshold n − f − 1": functools.partial(change_threshold, lambda needed: needed - 1),
    "vouching against the agenda": vouch_against_agenda,
    "vouching by id": vouch_by_id,
    "transitive groups": group_transitively,
}
