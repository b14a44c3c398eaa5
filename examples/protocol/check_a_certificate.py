"""Check a certificate offline. It takes only the swarm's public file, and no node or secret key.

The nodes of ../robots/certify_a_map_on_nodes.py signed this one, which is `certificate.encoded`.
`tmesh verify` makes the same check on the command line.
"""

import math
import sys
from pathlib import Path

import tmesh
from tmesh.consensus.finality import Certificate
from tmesh.node.members import Swarm

folder = Path(__file__).resolve().with_name("certificate")
swarm = Swarm.load(folder / "swarm.json")  # get this file from a source that you trust
data = (folder / "where.cert").read_bytes()  # this one may come from anybody

certificate = Certificate.decode(data)
swarm.verify(certificate)  # raises unless a quorum of this swarm made the value final
if (certificate.slot.resource, certificate.slot.number) != (b"where", 0):
    sys.exit("the certificate is valid, but answers another question")
if not certificate.backed:
    sys.exit("the certificate is valid, but liars could have set the map")

landmarks = certificate.value.landmarks
print(f"valid: {len(data)} bytes, signed by {certificate.signers.bit_count()} robots")
print(f"the pad is {math.dist(landmarks['pad'], landmarks['gate']):.1f} m from the gate")

try:
    swarm.verify(Certificate.decode(data.replace(b"pad", b"pit")))
except tmesh.TMeshError as error:
    print("with a landmark renamed:", error)
