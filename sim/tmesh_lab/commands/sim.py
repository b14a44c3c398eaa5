"""`tmesh check sim`: the cocotb benches of all blocks."""


def sim() -> int:
    """Run the cocotb bench of every block against the integer model."""
    from tmesh_sim.benches.runner import report

    return report()
