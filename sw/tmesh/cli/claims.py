"""The command `tmesh check claims`, which tests three promises of quantum-inspired consensus."""

from tmesh.cli.options import JsonPath, Seed, Seeds, check_outputs, write_json


def claims(seeds: Seeds = 10, seed: Seed = 0, json_path: JsonPath = None) -> None:
    """Test three promises of quantum-inspired consensus: see docs/claims.md."""
    from tmesh.experiments.claims import cohomology, collapse, superposition

    check_outputs(json_path)
    tables = superposition(), collapse(range(seed, seed + seeds)), cohomology()
    write_json(json_path, [table._asdict() for table in tables])
    print("\n\n".join("\n".join(table.lines()) for table in tables))
