"""The false certificates of a captured team."""

from collections.abc import Collection, Sequence

from scipy.spatial.transform import Rotation

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import Slot, SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bits
from tmesh.core.numeric import FloatArray
from tmesh.fusion import KINDS, Value, rays
from tmesh.fusion.frame_mesh import Alignment


def select_right_half(agents: Collection[int], positions: FloatArray) -> set[int]:
    """Return that half of the `agents` whose `positions` (n, 2) have the greater x."""
    return set(sorted(agents, key=lambda agent: positions[agent, 0])[len(agents) // 2 :])


def turn_frames(value: Value, turned: Collection[int], degrees: float) -> Value:
    """Return a backed value in which some agents are `turned` together against the others."""
    turn = Rotation.from_euler("z", degrees, degrees=True)
    frames = {
        agent: rays.quantise_rotation(frame * turn if agent in turned else frame)
        for agent, frame in (value.result or {}).items()
    }
    return Value.from_answer(KINDS["frames"], Alignment(frames), backed=True)


def sign_certificate(
    genesis: Genesis, signers: Sequence[Signer], slot: Slot, value: Value
) -> SlotCertificate:
    """Certify a value without a vote, given the `signers` of all agents."""
    topic = Topic(Form.COMMIT, 1)
    deciders = genesis.find_deciders(slot.resource)
    signed = {}
    for agent in list(bits(deciders.members))[: deciders.quorum]:
        signer = genesis.signer(agent, signers[agent].secret)
        signed[agent] = sign_item(signer, slot, topic, value.digest).signature
    return SlotCertificate.assemble(slot, topic, value, signed, genesis.keys.votes)
