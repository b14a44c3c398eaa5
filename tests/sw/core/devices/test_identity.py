"""A host learns from IDENTIFY which engine it has, and refuses those of retired bitstreams."""

import dataclasses
import itertools

import numpy as np
import pytest

import tmesh
from tests.sw.modelled_board import RETIRED_IDENTITIES, ModelledBoard, pose_as_retired
from tmesh.core.config import CONFIGS
from tmesh.core.devices.client import PacketClient
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.support.errors import EngineError

#: One design for each set of units.
DESIGNS = "ecpix5-tensor", "ecpix5-trail", "ecpix5-map"


def connect(assumed, built):
    """Return a client for the configuration `assumed`, before an engine of another."""
    engine = EngineModel(built)

    def exchange(words, last, answers):
        packets = np.split(words, np.flatnonzero(last)[:-1] + 1)
        return np.concatenate([engine.execute(packet) for packet in packets])

    return PacketClient(assumed, exchange)


@pytest.mark.parametrize("config", CONFIGS.values(), ids=CONFIGS)
def test_the_identity_of_each_design_names_its_configuration(config):
    assert connect(tmesh.CoreConfig(link=config.link), config).recognise() == config


@pytest.mark.parametrize(("assumed", "built"), [*itertools.permutations(DESIGNS, 2)])
def test_no_design_is_taken_for_another(assumed, built):
    with pytest.raises(EngineError, match=r"the engine has (a|no) .*unit"):
        connect(CONFIGS[assumed], CONFIGS[built]).identify()


def test_an_engine_of_another_size_tells_its_memories():
    named = CONFIGS["ecpix5-tensor"]
    tiny = dataclasses.replace(named, tensor_states=16, tensor_operators=4, tensor_links=8)
    client = connect(named, tiny)
    assert client.recognise() == tiny
    client.identify()
    assert client.config == tiny


def test_an_engine_tells_its_clock():
    named = CONFIGS["ulx3s-25f-tensor"]
    assert connect(named, dataclasses.replace(named, clock_hz=96e6)).recognise().clock_hz == 96e6


@pytest.mark.parametrize("is_named", [False, True])
@pytest.mark.parametrize("bitstream", RETIRED_IDENTITIES)
def test_a_retired_bitstream_is_refused_with_its_remedy(bitstream, is_named):
    with (
        ModelledBoard(fault=pose_as_retired(bitstream)) as board,
        pytest.raises(tmesh.NotSupported, match=r"retired; load one from `make bitstream`$"),
    ):
        tmesh.open_core(board.device, "ecpix5-tensor" if is_named else None)
