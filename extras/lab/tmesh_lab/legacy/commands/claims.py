"""The command `tmesh check claims`, which tests what other projects claim about consensus."""

from tmesh.cli.options import JsonPath, Seed, Seeds, check_outputs, write_json


def claims(seeds: Seeds = 10, seed: Seed = 0, json_path: JsonPath = None) -> None:
    """Test three claims that other projects make about quantum-inspired consensus.

    The first is that agents are in superposition. The second is that a swarm has decided once its
    opinions are certain. The third is that a zero first cohomology (H¹ = 0) proves agreement.
    docs/ideas.md explains why each is false.
    """
    from tmesh_lab.legacy.experiments.claims import cohomology, collapse, superposition

    check_outputs(json_path)
    tables = superposition(), collapse(range(seed, seed + seeds)), cohomology()
    write_json(json_path, [table._asdict() for table in tables])
    print("\n\n".join("\n".join(table.lines()) for table in tables))
