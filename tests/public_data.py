"""Public data for tests. It lies outside the repository, in the folder that TMESH_DATA names."""

import os
from pathlib import Path

import pytest

#: The GitHub repository behind each subfolder. The pages in docs/ have the credits.
SOURCES = {
    "bls-vectors": "ethereum/bls12-381-tests",
    "bluebirds": "welinder/cubam",
    "freifunk-leipzig": "mwarning/meshnet-lab",
    "g2o-graphs": "MurpheyLab/DPGO",
    "grenoble-radio": "atiselsts/6tisch-simulator",
    "mrclam-6": "ericguerrero/MUSI-lab-session-1, folder data/MRCLAM_Dataset6",
    "nickel-orientations": "cran/rotations",
    "noise-vectors": "mcginty/snow, folder tests/vectors",
    "noisy-images": "rgeirhos/generalisation-humans-DNNs",
    "pose-graphs": "mit-acl/dpgo",
    "quadrotor-imus": "ansfl/Quadrotor-Dead-Reckoning-with-Multiple-Inertial-Sensors",
    "room-scans": "andyzeng/3dmatch-toolbox",
    "rotation-graphs": "MurpheyLab/DPGO, gabmoreira/maks and andyzeng/3dmatch-toolbox",
    "turku-bags": "TIERS/uwb-relative-localization-dataset and uwb-cooperative-mrs-localization",
    "turku-ranges": "TIERS/uwb-relative-localization-dataset and uwb-cooperative-mrs-localization",
    "turku-tracks": "adthoms/dcora",
    "uwb-robots": "y2d2/UPF_RPE, TUC-ProAut/libRSF and decargroup/miluv",
}


def find_data(name: str) -> Path:
    """Return the path of a file or folder such as `bluebirds/labels.csv`, or skip the test."""
    source = SOURCES[name.partition("/")[0]]
    folder = os.environ.get("TMESH_DATA", "")
    path = Path(folder).absolute() / name
    if not (folder and path.exists()):
        pytest.skip(f"set TMESH_DATA to a folder with {name}, made from github.com/{source}")
    return path
