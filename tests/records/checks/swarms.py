"""Checks the certificates and receipts of a stored swarm."""

from pathlib import Path

from tests.records.checks.commands import run_for_answer
from tests.records.checks.records import check_nested
from tmesh.consensus.finality import Certificate
from tmesh.payments import Receipt

#: Evidence that contradicts each stored value.
CONTRARY = "other"


def check_file(file, swarm_file, released):
    answer = run_for_answer(f"verify {file} --swarm {swarm_file}")
    check_nested(answer, {key: released[key] for key in released.keys() - {"warnings"}})
    data = Path(file).read_bytes()
    assert (Receipt if file.endswith(".receipt") else Certificate).decode(data).encoded == data


async def check_slots(node, folder, verified):
    """Check that a node answers contrary evidence with the vote of each `verified` certificate."""
    for file, released in verified.items():
        if file.endswith(".cert"):
            kept = await node.decide(released["resource"], CONTRARY)
            Path("again.cert").write_bytes(kept.encoded)
            answer = run_for_answer(f"verify again.cert --swarm {folder}/swarm.json")
            fields = released.keys() & {"resource", "kind", "value", "verdict", "backed", "final"}
            check_nested(answer, {key: released[key] for key in fields})
