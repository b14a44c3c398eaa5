"""`tmesh doctor`: list the installed and the missing tools."""

import typer

from tmesh.cli.options import console


def doctor() -> None:
    """List the installed tools, and how to get the missing ones."""
    from tmesh.cli.findings import findings

    missing = 0
    for finding in findings():
        missing += finding.found is None and finding.required
        state = finding.found if finding.found else f"missing; {finding.remedy}"
        console.print(f"{finding.name:14} {state}")
    raise typer.Exit(2 if missing else 0)
