"""Old paths serve every form of import, and released classes every ordinary use."""

import hashlib
import importlib.resources
import pickle
import pkgutil
import py_compile
from pathlib import Path
from unittest import mock

import pytest

import tmesh
from tests.compat.test_surface import STRICT, run_python
from tmesh.consensus.finality import Act, Certificate, ValueCertificate, Vote
from tmesh.consensus.wire import KeySet
from tmesh.core.devices import DEVICES
from tmesh.node.members import Swarm
from tmesh_legacy.rounds.decision import Decision


def load_pickle(name):
    """Load an object that the release 0.2.0 pickled."""
    return pickle.loads((Path(__file__).parent / "pickles" / f"{name}.pickle").read_bytes())


@pytest.mark.parametrize(
    "program",
    [
        "import tmesh.swarm, tmesh.genesis, tmesh.tables; from tmesh import Node, Scenario",
        "import tmesh.swarm.studies.measures as measures; measures.EPOCHS",
        "from tmesh.node.members import *; RULES, link_key, Swarm",
        "import tmesh.cli; tmesh.cli.fuse.fuse",
    ],
)
def test_a_new_process_imports(program):
    process = run_python(STRICT, "-c", program)
    assert process.returncode == 0, process.stderr


@pytest.mark.parametrize("create", [False, True])
def test_a_mock_at_an_old_path_reaches_the_function_and_leaves_it_whole(create):
    present = importlib.import_module("tmesh.simulation.swarm")
    run = present.run
    with mock.patch.object(importlib.import_module("tmesh.swarm"), "run", 7, create=create):
        assert present.run == 7
    assert present.run is run


def test_an_old_package_lists_its_modules_and_opens_its_files():
    modules = pkgutil.iter_modules(importlib.import_module("tmesh.golden").__path__)
    assert "jacobi" in [module.name for module in modules]
    scenario = importlib.resources.files("tmesh.scenarios") / "frames.toml"
    assert "[question]" in scenario.read_text(encoding="utf-8")


def test_a_pickled_certificate_keeps_its_bytes_and_its_positional_pattern():
    certificate = load_pickle("certificate")
    assert hashlib.sha256(certificate.encoded).hexdigest().startswith("f2b8f6af48f3d7bc")
    assert pickle.loads(pickle.dumps(certificate)) == certificate
    match certificate:
        case ValueCertificate(_, vote, _, _, verdict):
            assert (vote.act, verdict.result) == (Act.COMMIT, "1")
        case _:
            pytest.fail("no ValueCertificate")


def test_a_pickled_swarm_keeps_its_rules_and_so_its_id():
    swarm = load_pickle("swarm")
    swarm.save(Path("saved.json"))
    assert Swarm.load(Path("saved.json")).genesis.id.hex().startswith("048f46d828d18ec9")
    assert swarm.model_dump(include={"rules"})["rules"]["k"] == 8
    assert "rules" not in swarm.model_dump(exclude={"rules"})


def test_a_subclass_of_certificate_builds_certificates_of_rounds():
    class Loud(Certificate):
        def shout(self):
            return self.label.upper()

    keys, signers = KeySet.simulated(4, seed=0)
    decision, vote = Decision.of_all(b"pad", 4), Vote(Act.COMMIT, 1, 1)
    signed = {signer.author: decision.sign(signer, vote) for signer in signers}
    certificate = Loud.of(decision, vote, signed)
    certificate.verify(keys)
    assert certificate.shout() == "YES"
    assert Loud(decision, vote, certificate.signers, certificate.signatures) == certificate


def test_the_table_of_devices_holds_classes():
    assert isinstance(tmesh.open_device("model"), DEVICES["model"])


def test_evidence_is_a_union_of_classes():
    assert isinstance(tmesh.Point([1, 2]), tmesh.Evidence)
    assert {tmesh.Trail, tmesh.Sightings} < set(pickle.loads(pickle.dumps(tmesh.Evidence)).__args__)


def test_a_subclass_of_the_old_core_device_computes_by_its_own_method():
    from tmesh.core.devices.core import CoreDevice
    from tmesh.core.golden import fixed

    class HalvingCore(CoreDevice):
        name, info = "halving", None

        def _execute(self, opcode, u, x):
            return fixed.execute(opcode, u, x // 2, 16)

    assert HalvingCore().kron([[1, 0], [0, 0]], [[1, 0], [0, 0]])[0, 0] == 0.25


def test_a_table_of_names_needs_no_source():
    py_compile.compile(importlib.util.find_spec("tmesh.support.plugs").origin, "table.pyc")
    assert run_python("-c", "import table; print(table.Drift.__name__)").stdout == "Drift\n"
