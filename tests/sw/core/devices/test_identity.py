"""A host learns from IDENTIFY which eigensolver its engine has."""

import numpy as np
import pytest

from tmesh.core.config import CONFIGS
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.support.errors import EngineError


@pytest.mark.parametrize(("of_engine", "of_host"), [(1, 2), (2, 1)])
def test_identify_names_the_version(of_engine, of_host):
    engine = EngineModel(CONFIGS["board"].with_arithmetic(of_engine), 7)

    def exchange(words, last, answers):
        packets = np.split(words, np.flatnonzero(last)[:-1] + 1)
        return np.concatenate([engine.execute(packet) for packet in packets])

    client = EngineClient(CONFIGS["board"].with_arithmetic(of_host), 1, exchange)
    with pytest.raises(EngineError, match=f"has arithmetic = {of_engine}, not {of_host}"):
        client.identify()
    assert client.identify(any_arithmetic=True) == 7
    assert client.config.arithmetic == of_engine
