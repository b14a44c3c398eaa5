"""Maps the names of earlier releases to today's, so that old imports keep working.

When you move or rename a module or one of its names, add a row to `MOVED`.
"""

#: Maps each old import path, `module` or `module:name`, to today's. The row of a module also covers
#: its names and submodules, unless these have their own rows.
MOVED = {
    # Numbers, commands and models
    "tmesh.blocks": "tmesh_hw.catalogue",
    "tmesh.devices.checks": "tmesh.devices.operands",
    "tmesh.devices.evaluator": "tmesh.evaluator",
    "tmesh.doctor": "tmesh.cli.findings",
    "tmesh.frames": "tmesh.isa.frames",
    "tmesh.frames:tables": "tmesh.isa.tables:of_frames",
    "tmesh.golden.rounds": "tmesh.golden.fractions",
    "tmesh.link.transport": "tmesh.link.serial_port",
    "tmesh.numbers": "tmesh.numeric",
    "tmesh.opcodes": "tmesh.isa.opcodes",
    "tmesh.packets": "tmesh.isa.packets",
    "tmesh.packets:Command": "tmesh.isa.commands:Command",
    "tmesh.packets:ROUNDS": "tmesh.isa.commands:ROUNDS",
    "tmesh.packets:tables": "tmesh.isa.tables:of_packets",
    "tmesh.schedule": "tmesh.golden.levels",
    "tmesh.schedule:bundles": "tmesh.devices.schedule:bundles",
    "tmesh.states": "tmesh.numeric.states",
    "tmesh.transport": "tmesh.link",
    # Keys, encodings and journals
    "tmesh.ledger.curve": "tmesh.wire.curve",
    "tmesh.ledger.encoding": "tmesh.wire.encoding",
    "tmesh.ledger.journal": "tmesh.storage.journal",
    "tmesh.ledger.keys": "tmesh.wire.keys",
    "tmesh.ledger.reconcile:InvalidMessage": "tmesh.errors:InvalidMessage",
    **{
        f"tmesh.ledger.reconcile:{name}": f"tmesh.wire.reconciliation:{name}"
        for name in ("BYTES", "CUTS", "IDS", "LISTED", "RANGES")
    },
    # Reports and experiments
    "tmesh.report.arena:EPOCHS": "tmesh.swarm.studies.measures:EPOCHS",
    "tmesh.report.arena:cell_of": "tmesh.swarm.studies.cells:encode_cell",
    "tmesh.report.asic": "tmesh_hw.asic",
    "tmesh.report.picture:check_suffix": "tmesh.figures:check_suffix",
    "tmesh.report.study": "tmesh.swarm.studies.study",
    "tmesh.report.study:Steps": "tmesh.swarm.studies.variation:Steps",
    "tmesh.report.study:check_picture": "tmesh.report.bands:check_picture",
    **{
        f"tmesh.report.{name}": f"tmesh.experiments.{name}"
        for name in (
            *("arena", "bench", "claims", "etcd", "exclusions", "growth", "live", "oracles"),
            *("outage", "protocols", "raft", "reality", "relays", "scale", "start", "swarms"),
            *("ties", "vectors"),
        )
    },
    # The swarm
    "tmesh.finality.coin": "tmesh.compat.coin",
    "tmesh.finality:Coin": "tmesh.compat.coin:Coin",
    "tmesh.node.members:split_address": "tmesh.node.addresses:split_address",
    "tmesh.campaigns.campaign:sources_digest": "tmesh.campaigns.code:sources_digest",
    "tmesh.node.node:FAREWELL": "tmesh.node.rounds_host:FAREWELL",
    "tmesh.swarm.agenda": "tmesh.swarm.conflict_sets",
    "tmesh.swarm.course": "tmesh.swarm.round_model.course",
    "tmesh.swarm.genesis": "tmesh.swarm.linear",
    "tmesh.swarm.genesis:Genesis": "tmesh.swarm.linear:Linear",
    "tmesh.swarm.genesis:genesis": "tmesh.swarm:linear",
    "tmesh.swarm.rounds": "tmesh.swarm.round_model.rounds",
    "tmesh.swarm.rounds:Sweep": "tmesh.compat.sweep:Sweep",
    "tmesh.swarm.rounds:sweep": "tmesh.compat.sweep:sweep",
    "tmesh.swarm.run": "tmesh.swarm.runner",
    "tmesh.swarm.traffic": "tmesh.swarm.round_model.traffic",
    "tmesh.swarm:Sweep": "tmesh.compat.sweep:Sweep",
    "tmesh.swarm:genesis": "tmesh.swarm:linear",
    "tmesh.swarm:sweep": "tmesh.compat.sweep:sweep",
    **{
        f"tmesh.adversaries:{name}": f"tmesh.compat.adversaries:{name}"
        for name in (
            *("Adversary", "Poll", "View", "adversary", "Crash", "DoubleSpend", "Equivocate"),
            *("Flip", "Forge", "HideLock", "Hold", "Invalid", "Late", "Minority", "Mute"),
            *("Phase", "Random", "Replay", "Stale", "Stubborn"),
        )
    },
    # Gateware
    "tmesh_hw.blocks.entropy": "tmesh_hw.eigen.entropy",
    "tmesh_hw.blocks.entrywise_mac": "tmesh_hw.matrix.entrywise_mac",
    "tmesh_hw.blocks.kronecker": "tmesh_hw.matrix.kronecker",
    "tmesh_hw.blocks.operator_mac": "tmesh_hw.matrix.operator_mac",
    "tmesh_hw.blocks.partial_trace": "tmesh_hw.matrix.partial_trace",
    "tmesh_hw.blocks.partial_traces": "tmesh_hw.matrix.entrywise_partial_trace",
    "tmesh_hw.blocks.partial_traces:PartialTraces": "tmesh_hw.matrix:EntrywisePartialTrace",
    "tmesh_hw.blocks.pauli_lane": "tmesh_hw.resident.pauli_lane",
    "tmesh_hw.blocks:Entropy": "tmesh_hw.eigen:Entropy",
    "tmesh_hw.blocks:EntrywiseMac": "tmesh_hw.matrix:EntrywiseMac",
    "tmesh_hw.blocks:Kronecker": "tmesh_hw.matrix:Kronecker",
    "tmesh_hw.blocks:OperatorMac": "tmesh_hw.matrix:OperatorMac",
    "tmesh_hw.blocks:PartialTrace": "tmesh_hw.matrix:PartialTrace",
    "tmesh_hw.blocks:PartialTraces": "tmesh_hw.matrix:EntrywisePartialTrace",
    "tmesh_hw.blocks:PauliLane": "tmesh_hw.resident:PauliLane",
    "tmesh_hw.concise": "tmesh_hw.export.simplify_verilog",
    "tmesh_hw.concise:concise": "tmesh_hw.export.simplify_verilog:simplify_verilog",
    "tmesh_hw.engine.bundle": "tmesh_hw.layouts",
    "tmesh_hw.engine.core": "tmesh_hw.matrix.core",
    "tmesh_hw.engine.eigensystem": "tmesh_hw.eigen.eigensystem",
    "tmesh_hw.engine.gather": "tmesh_hw.rounds.operand_fetch",
    "tmesh_hw.engine.gather:Gather": "tmesh_hw.rounds.operand_fetch:OperandFetch",
    "tmesh_hw.engine.gossip": "tmesh_hw.matrix.two_body_datapath",
    "tmesh_hw.engine.gossip:GossipDatapath": "tmesh_hw.matrix:TwoBodyDatapath",
    "tmesh_hw.engine.interlock": "tmesh_hw.resident.interlock",
    "tmesh_hw.engine.lookback": "tmesh_hw.resident.last_writer_table",
    "tmesh_hw.engine.lookback:Lookback": "tmesh_hw.resident:LastWriterTable",
    "tmesh_hw.engine.matrices": "tmesh_hw.engine.matrix_port",
    "tmesh_hw.engine.matrices:Matrices": "tmesh_hw.engine.matrix_port:MatrixPort",
    "tmesh_hw.engine.microcode": "tmesh_hw.microcode",
    "tmesh_hw.engine.microcode.pieces": "tmesh_hw.microcode.macros",
    "tmesh_hw.engine.microcode.pieces:Pieces": "tmesh_hw.microcode.macros:Macros",
    "tmesh_hw.engine.resident": "tmesh_hw.resident.resident",
    "tmesh_hw.engine.rounds": "tmesh_hw.rounds.rounds",
    "tmesh_hw.engine.weigh": "tmesh_hw.rounds.fraction_unit",
    "tmesh_hw.engine.weigh:Weigh": "tmesh_hw.rounds.fraction_unit:FractionUnit",
    "tmesh_hw.engine.words": "tmesh_hw.engine.packet_io",
    "tmesh_hw.engine:Eigensystem": "tmesh_hw.eigen:Eigensystem",
    "tmesh_hw.engine:GossipDatapath": "tmesh_hw.matrix:TwoBodyDatapath",
    "tmesh_hw.engine:Interlock": "tmesh_hw.resident:Interlock",
    "tmesh_hw.engine:Lookback": "tmesh_hw.resident:LastWriterTable",
    "tmesh_hw.engine:Resident": "tmesh_hw.resident:Resident",
    "tmesh_hw.engine:Rounds": "tmesh_hw.rounds:Rounds",
    "tmesh_hw.engine:core_layouts": "tmesh_hw.matrix:core_layouts",
    "tmesh_hw.engine:distance": "tmesh_hw.resident:distance",
    "tmesh_hw.engine:word_layout": "tmesh_hw.layouts:word_layout",
    "tmesh_hw.numbers.add_subtract": "tmesh.compat.arithmetic",
    "tmesh_hw.numbers.copies": "tmesh.compat.arithmetic",
    "tmesh_hw.numbers.delayed": "tmesh.compat.arithmetic",
    "tmesh_hw.numbers.multiply": "tmesh.compat.arithmetic",
    "tmesh_hw.numbers.multiply:MULTIPLY_LATENCY": "tmesh_hw.vendor:MULTIPLY_LATENCY",
    "tmesh_hw.numbers.one_of": "tmesh_hw.numbers.onehot_mux",
    "tmesh_hw.numbers.one_of:one_of": "tmesh_hw.numbers:onehot_mux",
    "tmesh_hw.numbers:MULTIPLY_LATENCY": "tmesh_hw.vendor:MULTIPLY_LATENCY",
    "tmesh_hw.numbers:add_subtract": "tmesh.compat.arithmetic:add_subtract",
    "tmesh_hw.numbers:copies": "tmesh.compat.arithmetic:copies",
    "tmesh_hw.numbers:delayed": "tmesh.compat.arithmetic:delayed",
    "tmesh_hw.numbers:multiply": "tmesh.compat.arithmetic:multiply",
    "tmesh_hw.numbers:one_of": "tmesh_hw.numbers:onehot_mux",
    "tmesh_hw.synthesis.floorplan": "tmesh_hw.vendor.ecp5.floorplan",
    "tmesh_hw.vendor:Verilator": "tmesh_hw.vendor:Simulation",
    # Simulation
    "tmesh_sim.echo": "tmesh_sim.loopback",
    "tmesh_sim.echo:Echo": "tmesh_sim.loopback:Loopback",
    "tmesh_sim.faults": "tmesh_sim.bad_wire",
    "tmesh_sim.owners": "tmesh_sim.bench_adapters",
    "tmesh_sim.owners:PatientLane": "tmesh_hw.resident:PatientLane",
    "tmesh_sim.packing": "tmesh_sim.payload_rows",
}

#: The modules that keep a removed mechanism, each with the successor that its warnings name.
SUCCESSORS = {
    "tmesh.compat.adversaries": "a subclass of tmesh.adversaries.Byzantine",
    "tmesh.compat.arithmetic": "the methods of tmesh_hw.vendor.vendor_of(platform)",
    "tmesh.compat.coin": "tmesh.agent.coin, which a leader signs",
    "tmesh.compat.sweep": "tmesh.swarm.round_model.course.decide, or tmesh campaign",
}

#: Modules whose classes and functions had other members or arguments, each with its `patches`.
PATCHES = {
    "tmesh.config": ["config"],
    "tmesh.finality": ["finality"],
    "tmesh.network": ["network"],
    "tmesh.swarm": ["result", "run", "scenario"],
    "tmesh_hw.export": ["export"],
    "tmesh_hw.resident": ["resident"],
}

#: Modules that `python -m` ran, each with its command of `tmesh` and its renamed flags.
SCRIPTS: dict[str, tuple[str, dict[str, str]]] = {
    "tmesh.report.growth": ("measure growth", {}),
    "tmesh.report.scale": ("measure scale", {}),
    "tmesh.report.start": ("measure start", {}),
    "tmesh_hw.boards.build": ("bitstream", {}),
    "tmesh_hw.boards.figures": ("measure boards", {}),
    "tmesh_hw.ip.package": ("verilog", {"--out": "--folder"}),
    "tmesh_hw.synthesis.area": ("measure area", {}),
    "tmesh_hw.synthesis.timing": ("measure timing", {}),
    "tmesh_sim.accuracy": ("measure accuracy", {}),
    "tmesh_sim.benches.runner": ("check sim", {}),
    "tmesh_sim.convergence": ("measure convergence", {}),
    "tmesh_sim.faults": ("check link", {}),
    "tmesh_sim.fuzz": ("check link --frames 1000000", {"--inputs": "--frames"}),
}

#: Modules that `import tmesh` once loaded, so that programs use them without importing them.
IMPLICIT = (
    *("adversaries", "config", "devices", "finality", "frames", "golden", "ledger", "link"),
    *("network", "numbers", "opcodes", "packets", "schedule", "sheaf", "states", "swarm"),
)
