"""Teams certify their own frames, and anybody who has their certificates glues them."""

import tmesh

scenario = tmesh.Scenario(
    agents=60,
    device="model",
    topology={"kind": "ring", "hops": 4},
    question={"kind": "frames"},
    teams={"cell_size": 10, "spread": False},
    byzantine={"deceive-one": 3},
)
result = tmesh.run(scenario)
files = [certificate.encoded for certificate in result.certificates]

# From here on, only those bytes and the swarm's public keys are needed.
glued = tmesh.glue(files, result.genesis)
print(f"{len(glued.sections)} teams give {glued.granted.sum()} frames; backed: {glued.backed}")
print("the same digest in reverse:", tmesh.glue(files[::-1], result.genesis).digest == glued.digest)

damaged = tmesh.glue([files[0][:-1], *files[1:]], result.genesis)
print("left out:", damaged.rejected, damaged.omitted)
