"""The summary rows of a simulated stream of trails."""

from tmesh.cli.report.views import Row
from tmesh_robots.cli.levels import list_level_rows
from tmesh_robots.cli.map_outcome import describe_errors
from tmesh_robots.simulation.logbook import Logbook


def list_flight_rows(logbook: Logbook) -> list[Row]:
    """Compare the published poses with the truth and the baselines."""
    if not logbook.published.any():
        return [("published", "0", "honest poses in certified ticks")]
    misses = logbook.measure_misses(logbook.errors)
    covered = (misses <= 3 * logbook.deviations[logbook.published]).mean()
    suspects = logbook.honest[
        list({drone for named in logbook.suspects.values() for drone in named})
    ]
    named = f"{sum(~suspects)} Byzantine and {sum(suspects)} honest"
    return [
        ("published", f"{100 * logbook.share:.1f}", "% of the honest poses in certified ticks"),
        ("within 3σ", f"{100 * covered:.1f}", "% of their positions"),
        *list_level_rows(logbook.protection),
        ("T-MESH", *describe_errors(misses)),
        ("robust EKF", *describe_errors(logbook.measure_misses(logbook.robust_ekf_errors))),
        ("plain EKF", *describe_errors(logbook.measure_misses(logbook.ekf_errors))),
        ("odometry alone", *describe_errors(logbook.measure_misses(logbook.odometry_errors))),
        ("suspects", f"{len(suspects):,}", f"named by any map: {named}"),
    ]
