"""Maps the names of earlier releases to today's, so that old imports keep working.

When you move or rename a module or one of its names, add a row to `MOVED`.
"""


def _move(names: str, old: str, new: str) -> dict[str, str]:
    """Return the rows of modules that moved from the package `old` to `new`."""
    return {f"{old}.{name}": f"{new}.{name}" for name in names.split()}


def _move_names(names: str, old: str, new: str) -> dict[str, str]:
    """Return the rows of names that moved from the module `old` to `new`."""
    return {f"{old}:{name}": f"{new}:{name}" for name in names.split()}


#: The modules of `tmesh_lab.legacy`: those that were in `tmesh.report`, in `tmesh.cli`, and all.
_OLD_REPORTS = "arena bench claims exclusions growth outage reality scale start swarms ties vectors"
_OLD_COMMANDS = f"{_OLD_REPORTS} hops overload traces votes"
_OLD_LAB = f"{_OLD_COMMANDS} groups kernels tracks"
_OLD_EXPERIMENTS = "tmesh_lab.legacy.experiments"

#: The names that left an experiment for `tmesh_lab.legacy`, with their present module.
_OLD_TABLES = (
    ("live", "CASES KINDS measure read_costs report", "slot_latency"),
    ("fusion", "measure_attitude measure_cost measure_honest measure_warnings", "fusion_tables"),
    ("fusion", "AGENTS ATTACKS FAULTS is_off measure_frames", "fusion_tables"),
    ("maps", "measure_cost measure_probing measure_speed measure_steps time_call", "map_tables"),
    ("public_maps", "measure_graphs", "map_tables"),
    ("trails.accuracy", "HONEST MOTIONS measure_backed measure_covariances", "trail_tables"),
    ("trails.accuracy", "measure_honest measure_motions measure_real", "trail_tables"),
)

_DENSITY, _FRAMES = "tmesh.fusion.density", "tmesh.legacy.frames"

#: The names that left each module of `_DENSITY` for its namesake in `_FRAMES`.
_FRAME_NAMES = {
    "collapse": "CollapsedFrames collapse_frames measure_disagreement",
    "gossip": "FrameGossip SWEEPS_PER_PROJECTION",
    "protocol": "align_frames MAX_PASSES",
    "qubits": "fit_frames prepare_qubits",
}

_TRAILS, _TRAIL_PICKLES = "tmesh.fusion.trails", "tmesh.legacy.trail_pickles"

#: The modules of `_TRAILS` that took another name.
_TRAIL_MODULES = {
    "chart": "messages.encoded_map",
    "chart_bytes": "messages.map_bytes",
    "drawing": "results",
    "filtering": "tracking.tick",
    "granting": "integrity.checks",
    "hearsay": "integrity.one_sided",
    "locating": "acquisition.acquire",
    "mixture": "integrity.spread",
    "paths": "graph.window",
    "publishing": "tracking.assessment",
    "refinement": "acquisition.search",
    "rows": "graph.measurements",
    "staging": "acquisition.stages",
    "survey": "graph.factor_graph",
    "thinning": "graph.selection",
    "vagueness": "graph.selection",
}

#: The names that left a module of `_TRAILS`, or changed, with their present place.
_TRAIL_NAMES = {
    **_move_names("add_drift estimate_stretches", "bodies", "graph.odometry_noise"),
    **_move_names("PAIR_BASE pair_nodes", "rows", "graph.residuals"),
    **_move_names("blame_robots judge_edges", "search", "integrity.outliers"),
    **_move_names("MAX_POINT_UNITS MAX_RANGE_UNITS", "survey", "graph.scales"),
    "checkpoint:is_audit_due": "recipe:is_audit_due",
    "drawing:draw_chart": "results:round_estimate",
    "drawing:explain_chart": "results:list_diagnostics",
    "granting:Grants": "integrity.estimate:Grants",
    "granting:judge_spread": "integrity.spread:judge_spread",
    "hearsay:mark_hearsay": "integrity.one_sided:mark_one_sided",
    "hearsay:mute_hearsay": "integrity.one_sided:plan_silence",
    "locating:Solution": "integrity.estimate:SwarmEstimate",
    "odometry:KEPT_INSTANTS": "frontend.odometry:KEPT_KEYFRAMES",
    "odometry:RESTING_INSTANTS": "frontend.odometry:RESTING_KEYFRAMES",
    "odometry:rotate": "messages.report:rotate",
    "paths:Paths": "graph.window:Window",
    "paths:drop_stale": "graph.window:drop_ended",
    "paths:find_median": "graph.ranks:find_median",
    "poses:turn_points": "graph.poses:rotate_points",
    "refinement:mark_slipped": "integrity.gaps:mark_slipped",
    "report:MAX_INSTANTS": "messages.report:MAX_KEYFRAMES",
    "residuals:compute_residuals": "graph.residuals:evaluate_residuals",
    "residuals:place_rows": "graph.residuals:locate_ends",
    "rounding:Setup": "frontend.keyframe_table:Setup",
    "rows:MIN_DEVIATION": "graph.residuals:MIN_SIGMA",
    "rows:Rows": "graph.residuals:Residuals",
    "search:Candidates": "integrity.rivals:Candidates",
    "search:SheafCheck": "integrity.outliers:GraphFit",
    "survey:MAX_PLACE_UNITS": "graph.scales:MAX_KNOWN_UNITS",
    "survey:TrailSurvey": "graph.factor_graph:FactorGraph",
    "survey:UNITS_PER_DEVIATION": "graph.scales:UNITS_PER_SIGMA",
    "thinning:thin_rows": "graph.selection:thin_residuals",
    "tracking:MAX_WITNESSES": "pipeline:MAX_REPORTS",
    "tracking:locate_trails": "pipeline:locate_trails",
}

_FORMATS = "tmesh.formats"

#: The modules that moved from the top of `_FORMATS` into each of its folders.
_READERS = {
    "tables": "comments delimited exports flags ids missing_header numbers odd_rows "
    "optional_header quantities records table times units",
    "surveys": "delivery edge_columns edge_formats edges k7",
    "evidence": "beliefs choices g2o g2o_records layouts links longitudes measurements "
    "parsed_files rotations sighting_columns sightings",
}

#: The names that left a module of `_FORMATS`, or changed, with their present place.
_READER_NAMES = {
    **_move_names("EvidenceTable ReadOptions list_paths", "evidence", "evidence.questions"),
    **_move_names("read_evidence read_questions", "evidence", "evidence.questions"),
    **_move_names("holds_map read_maps read_other", "evidence", "evidence.questions"),
    "beliefs:Beliefs": "evidence.beliefs:BeliefTable",
    "g2o_records:Records": "evidence.g2o_records:G2oRecords",
    "layouts:Form": "evidence.layouts:Notation",
    "layouts:Layout": "evidence.layouts:TableLayout",
}

#: The classes that took another name within their module.
_RENAMED = {
    "tmesh.cli.findings:Finding": "ToolFinding",
    "tmesh.consensus.streams.relay:Relay": "StreamRelay",
    "tmesh.core.devices.self_test:Outcome": "CheckOutcome",
    "tmesh.core.isa.commands:Stream": "BodyKind",
    "tmesh.core.tuned.programs:Program": "VectorProgram",
    "tmesh.core.tuned.programs:Recorder": "ProgramRecorder",
    "tmesh.core.tuned.programs:Word": "ProgramWord",
    "tmesh.legacy.frames.gossip:Gossip": "FrameGossip",
    "tmesh.fusion.maps.survey:Survey": "MapSurvey",
    "tmesh.node.catch_up:Kind": "MessageKind",
    "tmesh.node.network.transport:Transport": "NodeTransport",
    "tmesh.simulation.campaigns.chunks:Answer": "ChunkReply",
    "tmesh.simulation.swarm.result:Estimate": "ProvisionalValue",
    "tmesh_hw.asic.library:Kind": "CellType",
    "tmesh_hw.asic.netlist:Cell": "StandardCell",
    "tmesh_hw.asic.operands:Workload": "Stimulus",
    "tmesh_hw.boards.build:Report": "RoutingReport",
    "tmesh_hw.eigen.operations:Recording": "OperationList",
    "tmesh_hw.engine.decoder:Decoder": "PacketDecoder",
    "tmesh_hw.ethernet:DatagramLink": "BoardDatagramLink",
    "tmesh_hw.ethernet.link:DatagramLink": "BoardDatagramLink",
    "tmesh_hw.geometry.link_scheduler:LinkScheduler": "GossipScheduler",
    "tmesh_hw.link:Link": "BoardLink",
    "tmesh_hw.link.link:Link": "BoardLink",
    "tmesh_hw.synthesis.timing:Design": "TimedDesign",
    "tmesh_lab.experiments.accuracy:Row": "AccuracyRow",
    "tmesh_lab.legacy.experiments.arena:Row": "ArenaRow",
    "tmesh_lab.legacy.experiments.bench:Row": "BenchRow",
    "tmesh_lab.legacy.experiments.claims:Table": "ClaimTable",
    "tmesh_lab.experiments.etcd:Client": "EtcdClient",
    "tmesh_lab.experiments.etcd:Member": "EtcdMember",
    "tmesh_lab.legacy.experiments.growth:Point": "GrowthPoint",
    "tmesh_lab.legacy.experiments.kernels:Row": "KernelRow",
    "tmesh_lab.experiments.live:Case": "LiveCase",
    "tmesh_lab.experiments.meshes:Mesh": "FramesCase",
    "tmesh_lab.experiments.oracles:Measured": "SimulatedMean",
    "tmesh_lab.experiments.protocols:Row": "ProtocolRow",
    "tmesh_lab.legacy.experiments.scale:Point": "ScalePoint",
    "tmesh_lab.experiments.speedup:Comparison": "WorkloadTimes",
    "tmesh_lab.experiments.streams:Setup": "StreamSetup",
    "tmesh_lab.experiments.trails.peers:FactorGraph": "GtsamGraph",
    "tmesh_lab.experiments.trails.recordings:Window": "RecordedWindow",
    "tmesh_lab.experiments.workloads:Peer": "PeerSoftware",
    "tmesh_lab.protocols.protocol:Heard": "PollAnswers",
    "tmesh_sim.benches.axi_rules:Channel": "AxiChannel",
    "tmesh_sim.benches.ethernet_host:Host": "EthernetHost",
    "tmesh_sim.benches.lan_traffic:Station": "LanStation",
    "tmesh_sim.fuzz:Noise": "NoisyConnection",
    "tmesh_sim.payload_rows:Field": "PayloadField",
}

#: Maps each old import path, `module` or `module:name`, to today's. The row of a module also covers
#: its names and submodules, unless these have their own rows.
MOVED = {
    **{old: f"{old.partition(':')[0]}:{name}" for old, name in _RENAMED.items()},
    **_move_names(
        "eigenvalues hermitian highest spectra", "tmesh_sim.vectors", "tmesh_sim.operands"
    ),
    # The tensor engine's driver and kernels
    "tmesh.core.devices.tensor_matrices": "tmesh.core.tensor.streamer",
    "tmesh.core.devices.tensor_packets": "tmesh.core.tensor.channel",
    "tmesh.core.devices.tensor_sweeps": "tmesh.core.tensor.sweeper",
    "tmesh.core.tuned.quads": "tmesh.core.tensor.quads",
    **_move_names(
        "allocate_aligned copy_aligned", "tmesh.core.tuned.lanes", "tmesh.core.tuned.helpers"
    ),
    "tmesh.support.kernel_cache:failures": "tmesh.support.machine_code:failures",
    # Packages and modules that moved into rooms
    **_move("checks compiled errors extras figures files", "tmesh", "tmesh.support"),
    **_move("plugins settings text user_code", "tmesh", "tmesh.support"),
    "tmesh.compat.deprecation": "tmesh.support.deprecation",
    **_move("config devices golden isa link numeric", "tmesh", "tmesh.core"),
    "tmesh.sheaf.graph": "tmesh.fusion.sheaf.graph",
    **_move("finality genesis seam sections wire", "tmesh", "tmesh.consensus"),
    "tmesh.finality.encoding": "tmesh.consensus.wire.bitmasks",
    "tmesh.tables": "tmesh.formats",
    "tmesh.report.tidy": "tmesh.formats.tidy",
    **_move("ros storage", "tmesh", "tmesh.node"),
    "tmesh.ros.bridge:WARNING_INTERVAL": "tmesh.node.ros.problems:WARNING_INTERVAL",
    "tmesh.ros.translator:NORM_TOLERANCE": "tmesh.formats.ros.transforms:NORM_TOLERANCE",
    **_move("archive beliefs journal_reader records", "tmesh.node", "tmesh.node.storage"),
    **_move(
        "addresses broadcaster envelope exchange multicast", "tmesh.node", "tmesh.node.network"
    ),
    **_move("parts reach replay_window sender_keys session", "tmesh.node", "tmesh.node.network"),
    **_move("transport udp zenoh", "tmesh.node", "tmesh.node.network"),
    **_move(
        "heritage membership seal seal_transfer successors", "tmesh.node", "tmesh.node.handover"
    ),
    **_move("campaigns network scenarios swarm", "tmesh", "tmesh.simulation"),
    **_move("colluders false_links tampering", "tmesh.adversaries", "tmesh.simulation.adversaries"),
    "tmesh.adversaries.lone": "tmesh.node.faults",
    **{
        f"tmesh.node.members:{name}": f"tmesh.node.cards:{name}"
        for name in ("DOMAIN", "LARGEST_CARD", "LONGEST_ADDRESS", "VOTE_KEY_DOMAIN", "VoteCard")
    },
    "tmesh.node.members:SUCCESSION": "tmesh.consensus.finality.slot:SUCCESSION",
    "tmesh.node.members:checked_address": "tmesh.node.network.addresses:checked_address",
    "tmesh.node.members:link_key": "tmesh.node.cards:link_key",
    "tmesh.node.members:name_reserved_slot": "tmesh.node.protocols:name_reserved_slot",
    "tmesh.finality.certificate:RESOURCE_BYTES": "tmesh.consensus.finality.slot:RESOURCE_BYTES",
    "tmesh.finality.certificate:LABELS": "tmesh.consensus.finality.labels:LABELS",
    "tmesh.finality.certificate:LABEL_BYTES": "tmesh.consensus.finality.labels:LABEL_BYTES",
    "tmesh.swarm.section_result": "tmesh.simulation.swarm.result",
    "tmesh.swarm.section_simulation": "tmesh.simulation.swarm.simulation",
    "tmesh.swarm.section_world": "tmesh.simulation.swarm.world",
    "tmesh.swarm.studies": "tmesh.simulation.studies",
    "tmesh.report": "tmesh.cli.report",
    **{
        f"tmesh.report.section_{name}": f"tmesh.cli.report.run_{name}"
        for name in ("arrows", "page", "picture", "summary")
    },
    # The parts that only earlier releases use
    **{
        f"tmesh.finality:{name}": f"tmesh.legacy.rounds.voter:{name}"
        for name in ("Signed", "Summary", "Voter", "pack", "unpack")
    },
    **{
        f"tmesh.finality.certificate:{name}": f"tmesh.legacy.rounds.decision:{name}"
        for name in ("DECISION", "Decision", "FIRST_DECISION", "FirstDecision", "VOTE")
    },
    "tmesh.finality:Decision": "tmesh.legacy.rounds.decision:Decision",
    "tmesh.node.members:RULES": "tmesh.legacy.rounds.rules:RULES",
    "tmesh.node.members:succession": "tmesh.legacy.rounds.decision:succession",
    "tmesh.node.catch_up:concerns": "tmesh.legacy.rounds.host:concerns",
    "tmesh.adversaries.lone:build_rounds_adversary": (
        "tmesh.legacy.rounds.host:build_rounds_adversary"
    ),
    "tmesh.genesis:SwarmRules": "tmesh.legacy.rounds.rules:SwarmRules",
    "tmesh.swarm:Result": "tmesh.legacy.rounds.swarm.result:Result",
    "tmesh.swarm:linear": "tmesh.legacy.rounds.swarm.linear:linear",
    **_move("ledger monogamy sheaf", "tmesh", "tmesh.legacy"),
    **_move("adversaries agent evaluator", "tmesh", "tmesh.legacy.rounds"),
    "tmesh.compat": "tmesh.legacy.first_release",
    "tmesh.compat.importer": "tmesh.legacy.importer",
    "tmesh.compat.moved": "tmesh.legacy.old_paths",
    "tmesh.finality.voter": "tmesh.legacy.rounds.voter",
    "tmesh.genesis.rules": "tmesh.legacy.rounds.rules",
    "tmesh.node.rounds_host": "tmesh.legacy.rounds.host",
    **_move("page picture statements table", "tmesh.report", "tmesh.legacy.rounds.report"),
    **_move("linear metrics outcomes result roster", "tmesh.swarm", "tmesh.legacy.rounds.swarm"),
    "tmesh.swarm.conflict_sets": "tmesh.simulation.swarm.subsets",
    "tmesh.swarm.outcomes:links_of": "tmesh.simulation.network.topology:links_of",
    "tmesh.swarm.runner:World": "tmesh.legacy.rounds.swarm.runner:World",
    **{
        f"tmesh.swarm.limits:{name}": f"tmesh.legacy.rounds.swarm.protocol:{name}"
        for name in ("MAX_DELIBERATIONS", "MAX_PROBABILITIES")
    },
    **{
        f"tmesh.swarm.{module}:{name}": f"tmesh.legacy.rounds.model.campaign:{name}"
        for module, name in (
            ("studies.measures", "EPOCHS"),
            ("studies.measures", "play_rounds"),
            ("unused", "UNUSED_IN_ROUND_MODEL"),
        )
    },
    "tmesh.swarm.studies.measures:play_questions": (
        "tmesh.simulation.studies.measures:play_messages"
    ),
    "tmesh.swarm.simulation": "tmesh.legacy.rounds.swarm.simulation",
    "tmesh.swarm.round_model": "tmesh.legacy.rounds.model",
    "tmesh.swarm.rounds_sampler": "tmesh.legacy.rounds.swarm.sampler",
    "tmesh.swarm.rounds_summary": "tmesh.legacy.rounds.swarm.summary",
    "tmesh.swarm.rounds_swarm": "tmesh.legacy.rounds.swarm.world",
    **_move("microcode resident rounds sweeps", "tmesh_hw", "tmesh_hw.legacy"),
    # Resident states, and the older sweep unit
    **_move("fractions levels pauli", "tmesh.golden", "tmesh.legacy.resident"),
    **_move("fractions levels pauli", "tmesh.core.golden", "tmesh.legacy.resident"),
    **_move("schedule", "tmesh.devices", "tmesh.legacy.resident"),
    **_move("schedule", "tmesh.core.devices", "tmesh.legacy.resident"),
    "tmesh.devices.sweeps": "tmesh.legacy.sweeps.client",
    "tmesh.core.devices.sweeps": "tmesh.legacy.sweeps.client",
    "tmesh.golden.sweep_unit": "tmesh.legacy.sweeps.unit_model",
    "tmesh.core.golden.sweep_unit": "tmesh.legacy.sweeps.unit_model",
    "tmesh.devices.interface:Observation": "tmesh.legacy.resident.store:Observation",
    "tmesh.core.devices.resident:Observation": "tmesh.legacy.resident.store:Observation",
    "tmesh.core.golden.engine:Place": "tmesh.legacy.resident.unit_model:Place",
    **_move_names("ABSENT EVENTS", "tmesh.core.devices.client", "tmesh.legacy.resident.client"),
    **_move_names(
        "EXCESS MOST_NEIGHBOURS agents bloch_vectors form is_unitary neighbours opinions",
        "tmesh.core.devices.operands",
        "tmesh.legacy.resident.arguments",
    ),
    **_move_names(
        "meet meet_in_order squared unchecked_meet",
        "tmesh.core.golden.reference",
        "tmesh.legacy.resident.floats",
    ),
    **_move_names(
        "pack_qubits unpack_qubits", "tmesh.core.golden.sweeps", "tmesh.legacy.sweeps.unit_model"
    ),
    **_move("quotient square_root", "tmesh_hw.blocks", "tmesh_hw.legacy.rounds"),
    "tmesh_hw.blocks:Quotient": "tmesh_hw.legacy.rounds.quotient:Quotient",
    "tmesh_hw.blocks:SquareRoot": "tmesh_hw.legacy.rounds.square_root:SquareRoot",
    "tmesh_hw.engine.operators": "tmesh_hw.legacy.resident.operators",
    "tmesh_hw.engine.packet_io:BundleReader": "tmesh_hw.legacy.resident.bundle_reader:BundleReader",
    "tmesh_sim.sweep_commands": "tmesh_sim.legacy.sweep_commands",
    "tmesh_sim.benches.rate": "tmesh_sim.legacy.rate",
    # The eigensolver of arithmetic 1
    **_move("jacobi_step schedule sort timeline", "tmesh_hw.eigen", "tmesh_hw.legacy.ring"),
    **_move("ring ring_control ring_timing", "tmesh_hw.eigen", "tmesh_hw.legacy.ring"),
    # The stages of RELAX
    "tmesh_hw.relax.mac": "tmesh_hw.relax.residual",
    "tmesh_hw.relax.mac:RowMac": "tmesh_hw.relax.residual:RowResidual",
    "tmesh_hw.relax.kronecker": "tmesh_hw.relax.sums",
    "tmesh_hw.relax.kronecker:RowKronecker": "tmesh_hw.relax.sums:RowSums",
    "tmesh_hw.relax.partial_trace": "tmesh_hw.relax.gradient",
    "tmesh_hw.relax.partial_trace:LinkTrace": "tmesh_hw.relax.gradient:LinkGradient",
    # Frames in arithmetic 1 and 2
    "tmesh.fusion.older_frames": _FRAMES,
    "tmesh.fusion.older_frames.cocycle": "tmesh.fusion.density.cocycle",
    **_move("search sheaf_check", _DENSITY, _FRAMES),
    **{
        f"{_DENSITY}.{module}:{name}": f"{_FRAMES}.{module}:{name}"
        for module, names in _FRAME_NAMES.items()
        for name in names.split()
    },
    f"{_DENSITY}.cocycle:match_ends": f"{_FRAMES}.protocol:match_ends",
    f"{_DENSITY}.gossip:GossipSnapshot": f"{_DENSITY}.stages:GossipSnapshot",
    f"{_DENSITY}.gossip:Gossip": f"{_FRAMES}.gossip:FrameGossip",
    "tmesh.fusion.gossip": "tmesh.legacy.frames.gossip",
    "tmesh.fusion.alignment": "tmesh.legacy.frames.protocol",
    "tmesh.fusion.older_frames.alignment": "tmesh.legacy.frames.protocol",
    "tmesh.sheaf.cocycle": "tmesh.fusion.density.cocycle",
    "tmesh.sheaf.search": "tmesh.legacy.frames.search",
    "tmesh.fusion.sheaf.cocycle": "tmesh.fusion.density.cocycle",
    **dict.fromkeys(
        ("tmesh.sheaf.cycles", "tmesh.fusion.sheaf.cycles", "tmesh.fusion.older_frames.cycles"),
        "tmesh.legacy.frames.sheaf_check",
    ),
    **_move_names(
        "FrameSearch MAX_PROPOSALS", "tmesh.fusion.sheaf.search", "tmesh.legacy.frames.search"
    ),
    "tmesh.fusion.sheaf.attempts": "tmesh.fusion.sheaf.search",
    # Trails
    **_move("checkpoint drift report report_bytes", _TRAILS, f"{_TRAILS}.messages"),
    **_move(
        "anchor_table cells inputs jumps odometry rounding targets trail",
        _TRAILS,
        f"{_TRAILS}.frontend",
    ),
    **_move("interpolation known poses residuals", _TRAILS, f"{_TRAILS}.graph"),
    **_move("bodies framework schedule", _TRAILS, f"{_TRAILS}.solver"),
    **_move("anchoring backing rivals widening", _TRAILS, f"{_TRAILS}.integrity"),
    **_move("search snapshots starts", _TRAILS, f"{_TRAILS}.acquisition"),
    **_move("audit correction ensemble prediction priors", _TRAILS, f"{_TRAILS}.tracking"),
    **{
        f"{_TRAILS}.{old}": f"{_TRAILS}.{new}"
        for old, new in (_TRAIL_MODULES | _TRAIL_NAMES).items()
    },
    **_move_names("Cell", f"{_TRAILS}.cells", _TRAIL_PICKLES),
    **_move_names("Instant Sample", f"{_TRAILS}.odometry", _TRAIL_PICKLES),
    **_move_names("PackedInstant", f"{_TRAILS}.rounding", _TRAIL_PICKLES),
    **_move_names("Rehearsal", "tmesh.consensus.streams", "tmesh.legacy.rehearsal"),
    **_move_names("Rehearsal", "tmesh.consensus.streams.effects", "tmesh.legacy.rehearsal"),
    # Readers, which also were in `tmesh.tables`
    **{
        f"{package}.{name}": f"{_FORMATS}.{folder}.{name}"
        for package in (_FORMATS, "tmesh.tables")
        for folder, names in _READERS.items()
        for name in names.split()
    },
    **{
        f"{package}.{old}": f"{_FORMATS}.{new}"
        for package in (_FORMATS, "tmesh.tables")
        for old, new in _READER_NAMES.items()
    },
    # The lab
    **_move("experiments protocols", "tmesh", "tmesh_lab"),
    "tmesh.network.ether": "tmesh_lab.experiments.ether",
    **_move("accuracy convergence", "tmesh_sim", "tmesh_lab.experiments"),
    **_move("accuracy area asic boards convergence exports", "tmesh.cli", "tmesh_lab.commands"),
    **_move("fusion link oracles radio sim speedup", "tmesh.cli", "tmesh_lab.commands"),
    **_move("live timing", "tmesh.cli", "tmesh_lab.legacy.commands"),
    **_move("live timing", "tmesh_lab.commands", "tmesh_lab.legacy.commands"),
    **_move(_OLD_COMMANDS, "tmesh.cli", "tmesh_lab.legacy.commands"),
    **_move(_OLD_LAB, "tmesh_lab.commands", "tmesh_lab.legacy.commands"),
    **{
        f"{package}.{old}": f"{_OLD_EXPERIMENTS}.{old.replace('trails.', 'trail_')}"
        for package in ("tmesh.experiments", "tmesh_lab.experiments")
        for old in f"{_OLD_LAB} map_ablations map_floods raft trails.floods trails.reasons".split()
    },
    **{
        f"{package}.{old}:{name}": f"{_OLD_EXPERIMENTS}.{new}:{name}"
        for package in ("tmesh.experiments", "tmesh_lab.experiments")
        for old, names, new in _OLD_TABLES
        for name in names.split()
    },
    # Numbers, commands and models
    "tmesh.blocks": "tmesh_hw.catalogue",
    "tmesh.devices.checks": "tmesh.core.devices.operands",
    **{
        f"tmesh.devices{old}": f"tmesh.core.devices.{module}:{old.partition(':')[2]}"
        for old, module in {
            ".interface:KAPPAS": "operands",
            ".interface:MINIMUM_WEIGHT": "matrices",
            ".interface:check_weight": "matrices",
            ":ModelDevice": "model",
            ":NetlistDevice": "netlist",
            ":ReferenceDevice": "reference",
            ":SerialDevice": "link",
            ":UdpDevice": "link",
            ":VerilatorDevice": "verilator",
        }.items()
    },
    "tmesh.devices.evaluator": "tmesh.legacy.rounds.evaluator",
    "tmesh.doctor": "tmesh.cli.findings",
    "tmesh.frames": "tmesh.core.isa.frames",
    "tmesh.frames:tables": "tmesh.core.isa.tables:of_frames",
    "tmesh.golden.rounds": "tmesh.legacy.resident.fractions",
    "tmesh.golden.sweeps:run_sweeps": "tmesh.core.tuned.sweeps:run_sweeps",
    "tmesh.fusion.choice:MAX_LABEL_BYTES": "tmesh.fusion.encoding:MAX_LABEL_BYTES",
    "tmesh.fusion.plain:LENGTH_SLACK": "tmesh.fusion.rays:LENGTH_SLACK",
    "tmesh.link.transport": "tmesh.core.link.serial_port",
    "tmesh.numbers": "tmesh.core.numeric",
    "tmesh.opcodes": "tmesh.core.isa.opcodes",
    "tmesh.packets": "tmesh.core.isa.packets",
    "tmesh.packets:Command": "tmesh.core.isa.commands:Command",
    "tmesh.packets:ROUNDS": "tmesh.core.isa.commands:ROUNDS",
    "tmesh.packets:tables": "tmesh.core.isa.tables:of_packets",
    "tmesh.schedule": "tmesh.legacy.resident.levels",
    "tmesh.schedule:bundles": "tmesh.legacy.resident.schedule:bundles",
    "tmesh.states": "tmesh.core.numeric.states",
    "tmesh.transport": "tmesh.core.link",
    # Keys, encodings and journals
    "tmesh.ledger.curve": "tmesh.consensus.wire.curve",
    "tmesh.ledger.encoding": "tmesh.consensus.wire.encoding",
    "tmesh.ledger.journal": "tmesh.node.storage.journal",
    "tmesh.ledger.keys": "tmesh.consensus.wire.keys",
    "tmesh.ledger.reconcile:InvalidMessage": "tmesh.support.errors:InvalidMessage",
    **{
        f"tmesh.ledger.reconcile:{name}": f"tmesh.consensus.wire.reconciliation:{name}"
        for name in ("BYTES", "CUTS", "IDS", "LISTED", "RANGES")
    },
    # Reports and experiments
    "tmesh.report.arena:EPOCHS": "tmesh.legacy.rounds.model.campaign:EPOCHS",
    "tmesh.report.arena:cell_of": "tmesh.simulation.studies.cells:encode_cell",
    "tmesh.report.asic": "tmesh_hw.asic",
    "tmesh.report.picture:check_suffix": "tmesh.support.figures:check_suffix",
    "tmesh.report.study": "tmesh.simulation.studies.study",
    "tmesh.report.study:Steps": "tmesh.simulation.studies.variation:Steps",
    "tmesh.report.study:check_picture": "tmesh.cli.report.bands:check_picture",
    **_move("etcd live oracles protocols relays", "tmesh.report", "tmesh_lab.experiments"),
    **_move(f"{_OLD_REPORTS} raft", "tmesh.report", _OLD_EXPERIMENTS),
    **_move_names(_OLD_TABLES[0][1], "tmesh.report.live", f"{_OLD_EXPERIMENTS}.slot_latency"),
    # The swarm
    "tmesh.finality.coin": "tmesh.legacy.first_release.coin",
    "tmesh.finality:Coin": "tmesh.legacy.first_release.coin:Coin",
    "tmesh.node.members:split_address": "tmesh.node.network.addresses:split_address",
    "tmesh.campaigns.campaign:sources_digest": "tmesh.simulation.campaigns.code:sources_digest",
    "tmesh.node.node:FAREWELL": "tmesh.legacy.rounds.host:FAREWELL",
    "tmesh.swarm.agenda": "tmesh.simulation.swarm.subsets",
    "tmesh.swarm.course": "tmesh.legacy.rounds.model.course",
    "tmesh.swarm.genesis": "tmesh.legacy.rounds.swarm.linear",
    "tmesh.swarm.genesis:Genesis": "tmesh.legacy.rounds.swarm.linear:Linear",
    "tmesh.swarm.genesis:genesis": "tmesh.legacy.rounds.swarm.linear:linear",
    "tmesh.swarm.rounds": "tmesh.legacy.rounds.model.rounds",
    "tmesh.swarm.rounds:Sweep": "tmesh.legacy.first_release.sweep:Sweep",
    "tmesh.swarm.rounds:sweep": "tmesh.legacy.first_release.sweep:sweep",
    "tmesh.swarm.run": "tmesh.simulation.swarm.runner",
    "tmesh.swarm.runner:COLLECT_AFTER": "tmesh.support.garbage:COLLECT_AFTER",
    "tmesh.swarm.traffic": "tmesh.legacy.rounds.model.traffic",
    "tmesh.swarm:Sweep": "tmesh.legacy.first_release.sweep:Sweep",
    "tmesh.swarm:genesis": "tmesh.legacy.rounds.swarm.linear:linear",
    "tmesh.swarm:sweep": "tmesh.legacy.first_release.sweep:sweep",
    **{
        f"tmesh.adversaries:{name}": f"tmesh.legacy.first_release.adversaries:{name}"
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
    "tmesh_hw.blocks.pauli_lane": "tmesh_hw.legacy.resident.pauli_lane",
    "tmesh_hw.blocks:Entropy": "tmesh_hw.eigen:Entropy",
    "tmesh_hw.blocks:EntrywiseMac": "tmesh_hw.matrix:EntrywiseMac",
    "tmesh_hw.blocks:Kronecker": "tmesh_hw.matrix:Kronecker",
    "tmesh_hw.blocks:OperatorMac": "tmesh_hw.matrix:OperatorMac",
    "tmesh_hw.blocks:PartialTrace": "tmesh_hw.matrix:PartialTrace",
    "tmesh_hw.blocks:PartialTraces": "tmesh_hw.matrix:EntrywisePartialTrace",
    "tmesh_hw.blocks:PauliLane": "tmesh_hw.legacy.resident:PauliLane",
    "tmesh_hw.concise": "tmesh_hw.export.simplify_verilog",
    "tmesh_hw.concise:concise": "tmesh_hw.export.simplify_verilog:simplify_verilog",
    "tmesh_hw.engine.bundle": "tmesh_hw.layouts",
    "tmesh_hw.engine.core": "tmesh_hw.matrix.core",
    "tmesh_hw.engine.eigensystem": "tmesh_hw.eigen.eigensystem",
    "tmesh_hw.engine.gather": "tmesh_hw.legacy.rounds.operand_fetch",
    "tmesh_hw.engine.gather:Gather": "tmesh_hw.legacy.rounds.operand_fetch:OperandFetch",
    "tmesh_hw.engine.gossip": "tmesh_hw.matrix.two_body_datapath",
    "tmesh_hw.engine.gossip:GossipDatapath": "tmesh_hw.matrix:TwoBodyDatapath",
    "tmesh_hw.engine.interlock": "tmesh_hw.legacy.resident.interlock",
    "tmesh_hw.engine.lookback": "tmesh_hw.legacy.resident.last_writer_table",
    "tmesh_hw.engine.lookback:Lookback": "tmesh_hw.legacy.resident:LastWriterTable",
    "tmesh_hw.engine.matrices": "tmesh_hw.engine.matrix_port",
    "tmesh_hw.engine.matrices:Matrices": "tmesh_hw.engine.matrix_port:MatrixPort",
    "tmesh_hw.engine.microcode": "tmesh_hw.legacy.microcode",
    "tmesh_hw.engine.microcode.pieces": "tmesh_hw.legacy.microcode.macros",
    "tmesh_hw.engine.microcode.pieces:Pieces": "tmesh_hw.legacy.microcode.macros:Macros",
    "tmesh_hw.engine.resident": "tmesh_hw.legacy.resident.resident",
    "tmesh_hw.engine.rounds": "tmesh_hw.legacy.rounds.rounds",
    "tmesh_hw.engine.weigh": "tmesh_hw.legacy.rounds.fraction_unit",
    "tmesh_hw.engine.weigh:Weigh": "tmesh_hw.legacy.rounds.fraction_unit:FractionUnit",
    "tmesh_hw.engine.words": "tmesh_hw.engine.packet_io",
    "tmesh_hw.engine:Eigensystem": "tmesh_hw.eigen:Eigensystem",
    "tmesh_hw.engine:GossipDatapath": "tmesh_hw.matrix:TwoBodyDatapath",
    "tmesh_hw.engine:Interlock": "tmesh_hw.legacy.resident:Interlock",
    "tmesh_hw.engine:Lookback": "tmesh_hw.legacy.resident:LastWriterTable",
    "tmesh_hw.engine:MicrocodedEngine": "tmesh_hw.legacy.microcode:MicrocodedEngine",
    "tmesh_hw.engine:Resident": "tmesh_hw.legacy.resident:Resident",
    "tmesh_hw.engine:Rounds": "tmesh_hw.legacy.rounds:Rounds",
    "tmesh_hw.engine:core_layouts": "tmesh_hw.matrix:core_layouts",
    "tmesh_hw.engine:distance": "tmesh_hw.legacy.resident:distance",
    "tmesh_hw.engine:word_layout": "tmesh_hw.layouts:word_layout",
    "tmesh_hw.numbers.add_subtract": "tmesh.legacy.first_release.arithmetic",
    "tmesh_hw.numbers.copies": "tmesh.legacy.first_release.arithmetic",
    "tmesh_hw.numbers.delayed": "tmesh.legacy.first_release.arithmetic",
    "tmesh_hw.numbers.multiply": "tmesh.legacy.first_release.arithmetic",
    "tmesh_hw.numbers.multiply:MULTIPLY_LATENCY": "tmesh_hw.vendor:MULTIPLY_LATENCY",
    "tmesh_hw.numbers.one_of": "tmesh_hw.numbers.onehot_mux",
    "tmesh_hw.numbers.one_of:one_of": "tmesh_hw.numbers:onehot_mux",
    "tmesh_hw.numbers:MULTIPLY_LATENCY": "tmesh_hw.vendor:MULTIPLY_LATENCY",
    "tmesh_hw.numbers:add_subtract": "tmesh.legacy.first_release.arithmetic:add_subtract",
    "tmesh_hw.numbers:copies": "tmesh.legacy.first_release.arithmetic:copies",
    "tmesh_hw.numbers:delayed": "tmesh.legacy.first_release.arithmetic:delayed",
    "tmesh_hw.numbers:multiply": "tmesh.legacy.first_release.arithmetic:multiply",
    "tmesh_hw.numbers:one_of": "tmesh_hw.numbers:onehot_mux",
    "tmesh_hw.sweeps.formats:delay_pulse": "tmesh_hw.numbers.pipeline:delay_pulse",
    "tmesh_hw.sweeps.formats:exceeds": "tmesh_hw.numbers.rounding:exceeds",
    "tmesh_hw.sweeps.formats:hold": "tmesh_hw.numbers.pipeline:hold",
    "tmesh_hw.sweeps.formats:pulses": "tmesh_hw.layouts:pulses",
    "tmesh_hw.synthesis.floorplan": "tmesh_hw.vendor.ecp5.floorplan",
    "tmesh_hw.vendor:Verilator": "tmesh_hw.vendor:Simulation",
    # Simulation
    "tmesh_sim.echo": "tmesh_sim.loopback",
    "tmesh_sim.echo:Echo": "tmesh_sim.loopback:Loopback",
    "tmesh_sim.faults": "tmesh_sim.bad_wire",
    "tmesh_sim.harness:CXXFLAGS": "tmesh_sim.toolchain:CXXFLAGS",
    "tmesh_sim.owners": "tmesh_sim.bench_adapters",
    "tmesh_sim.owners:PatientLane": "tmesh_hw.legacy.resident:PatientLane",
    "tmesh_sim.tensor_adapters": "tmesh_hw.ip.patient",
    **_move_names(
        "list_payload_ports", "tmesh_sim.benches.stream_bench", "tmesh_sim.benches.driver"
    ),
    "tmesh_sim.packing": "tmesh_sim.payload_rows",
}

#: The modules that keep a removed mechanism, each with the successor that its warnings name.
SUCCESSORS = {
    "tmesh.legacy.first_release.adversaries": (
        "a subclass of tmesh.legacy.rounds.adversaries.Byzantine"
    ),
    "tmesh.legacy.first_release.arithmetic": "the methods of tmesh_hw.vendor.vendor_of(platform)",
    "tmesh.legacy.first_release.coin": "tmesh.legacy.rounds.agent.coin, which a leader signs",
    "tmesh.legacy.first_release.sweep": "tmesh campaign",
    "tmesh.legacy.rehearsal": "Collapse alone, since no agent rehearses audits any more",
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
