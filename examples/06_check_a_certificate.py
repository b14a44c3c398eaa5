"""Check a certificate offline, with the public keys and the expected decision."""

import tmesh
from tmesh.consensus.finality import Certificate

scenario = tmesh.Scenario(agents=7, topology={"kind": "complete"})
with tmesh.open_device("model") as device:
    result = tmesh.run(scenario, device)
data = result.certificates[0].encoded  # bytes, as a robot would send them
asked = result.certificates[0].decision  # the question, its agents and f, known before

certificate = Certificate.decode(data)
certificate.verify(result.genesis.keys)  # raises if a quorum did not sign it
assert certificate.decision == asked  # anyone can make a certificate of another question
assert certificate.final  # and a lock is not final
print(
    f"{len(data)} bytes, {certificate.signers.bit_count()} signatures, final: {certificate.final}"
)

forged = bytearray(data)
forged[-1] ^= 1
try:
    Certificate.decode(bytes(forged)).verify(result.genesis.keys)
except tmesh.TMeshError as error:
    print("a changed byte:", error)
