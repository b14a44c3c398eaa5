"""Tables of choices, points, directions and attitudes keep their findings and their bits."""

from pathlib import Path

import tmesh
from tests.records.checks.commands import run_fuse, upgrade
from tests.records.releases import V2, V3, each
from tmesh.formats import read_evidence

#: The tables whose digests stem from a retired method.
RETIRED = {V2: {"attitude", "angles", "frames", "graph"}, V3: {"frames", "graph"}}


@each("arguments", {record: record["fuse"] for record in RETIRED})
def test_a_table_keeps_its_findings_and_bits(record, arguments, copy):
    skipped = {"digest"} if Path(arguments.split()[0]).stem in RETIRED[record] else set()
    results = run_fuse(upgrade(arguments))
    for result, fields in zip(results, record["fuse"][arguments], strict=True):
        keys = fields.keys() - skipped
        assert {key: result[key] for key in keys} == {key: fields[key] for key in keys}


@each("kind", {record: sorted(record["digests"].keys() - {"frames"}) for record in (V2, V3)})
def test_a_call_keeps_its_bits_with_each_configuration(record, kind, copy):
    evidence = read_evidence(Path(f"evidence/{kind}.csv")).evidence
    digests = record["digests"][kind]
    if record is V2:  # its `default` rounded attitudes otherwise
        digests = dict.fromkeys([None, "default", "ecpix5-map"], digests["ecpix5"])
    for config, digest in digests.items():
        assert tmesh.fuse(evidence, config=config).verdict.digest.hex() == digest
