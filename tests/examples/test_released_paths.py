"""The paths that examples/ had in release 9ef5dfa6 still work."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.waiting import PATIENCE

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"

#: Each released path, with the file that it leads to.
RELEASED = {
    "01_fuse_trails.py": "robots/fuse_trails.py",
    "02_simulate_a_swarm.py": "robots/simulate_poses_with_liars.py",
    "03_bring_your_own_evidence.py": "robots/bring_your_own_evidence.py",
    "04_write_a_liar.py": "robots/write_a_liar.py",
    "05_run_real_nodes.py": "robots/certify_a_map_on_nodes.py",
    "06_check_a_certificate.py": "protocol/check_a_certificate.py",
    "07_connect_ros2.py": "robots/connect_ros2.py",
    "08_fly_by_ranges.py": "robots/fly_by_ranges.py",
    "09_map_real_scans.py": "robots/map_real_scans.py",
    "10_replay_real_tracks.py": "robots/replay_real_tracks.py",
    "11_use_the_core.py": "core/compute_with_density_matrices.py",
    "12_export_verilog.py": "core/export_the_eigensolver.py",
    "13_rounds.py": "older/choose_by_rounds.py",
    "14_track_a_moving_robot.py": "robots/track_a_moving_robot.py",
    "15_fuse_a_map.py": "robots/fuse_a_map.py",
    "16_simulate_a_map.py": "robots/simulate_a_map.py",
    "17_track_a_formation.py": "robots/track_a_formation.py",
    "18_stream_trails.py": "robots/stream_trails.py",
    "19_evolve_pairs.py": "core/spread_heat_along_a_chain.py",
    "20_find_frames.py": "protocol/find_frames.py",
    "21_glue_teams.py": "protocol/glue_teams.py",
    "22_find_directions.py": "core/find_directions.py",
    "23_interfere_in_hyperedges.py": "core/interfere_in_hyperedges.py",
    "24_commit_a_transaction.py": "protocol/commit_a_transaction.py",
    "README.md": "README.md",
    "certificate/swarm.json": "protocol/certificate/swarm.json",
    "certificate/where.cert": "protocol/certificate/where.cert",
    "decide.cpp": "protocol/decide.cpp",
    "drones.toml": "protocol/drones.toml",
    "flight/animation.py": "robots/flight/animation.py",
    "flight/mission.py": "robots/flight/mission.py",
    "flight/nodes.py": "robots/flight/nodes.py",
    "flight/pilot.py": "robots/flight/pilot.py",
    "flight/quadrotors.py": "robots/flight/quadrotors.py",
    "flight/radios.py": "robots/flight/radios.py",
    "headings.csv": "protocol/headings.csv",
    "landing_site.csv": "protocol/landing_site.csv",
    "sightings.csv": "robots/sightings.csv",
    "testnet_links.csv": "protocol/testnet_links.csv",
    "tmesh-node.service": "protocol/tmesh-node.service",
    "trails.csv": "robots/trails.csv",
    "triangle.toml": "protocol/triangle.toml",
    "tutorial.ipynb": "robots/plot_poses.ipynb",
    "verilog/eigensolver_tb.v": "core/verilog/eigensolver_tb.v",
    "verilog/exchange.cpp": "core/verilog/exchange.cpp",
    "verilog/sweep.c": "core/verilog/sweep.c",
}


def run_program(name, *arguments, folder):
    command = [sys.executable, "-W", "error", EXAMPLES / name, *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_each_released_path_leads_to_its_file():
    for released, present in RELEASED.items():
        assert (EXAMPLES / released).resolve(strict=True) == EXAMPLES / present


@pytest.mark.slow
def test_a_released_path_finds_the_data_beside_its_program(tmp_path):
    assert run_program("06_check_a_certificate.py", folder=tmp_path).startswith("valid: ")


@pytest.mark.slow
def test_a_released_path_finds_the_modules_beside_its_program(tmp_path):
    pytest.importorskip("mujoco", reason="`make robots` installs MuJoCo")
    assert "--animation" in run_program("08_fly_by_ranges.py", "--help", folder=tmp_path)
