"""Maps the names of earlier releases to today's, so that old imports and pickles keep working.

When you move or rename a module or one of its names, add it to a row. A row has the old place, the
new place if that differs, and the members that moved. ``old=new`` renames a member. A row may lead
to a place that has moved again.
"""

#: The modules that left a package. Their names and submodules follow, unless these have rows.
_MODULES = """
tmesh: tables=formats
tmesh → tmesh.cli: doctor=findings report
tmesh → tmesh.consensus: finality genesis seam sections wire
tmesh → tmesh.core: config devices golden isa link numbers=numeric numeric transport=link
tmesh → tmesh.core.isa: frames opcodes packets
tmesh → tmesh.core.numeric: states
tmesh → tmesh.legacy: compat=first_release ledger monogamy sheaf
tmesh → tmesh.legacy.resident: schedule=levels
tmesh → tmesh.legacy.rounds: adversaries agent evaluator
tmesh → tmesh.node: ros storage
tmesh → tmesh.simulation: campaigns network scenarios swarm
tmesh → tmesh.support: checks compiled errors extras figures files plugins settings text user_code
tmesh → tmesh_hw: blocks=catalogue
tmesh → tmesh_lab: experiments protocols
tmesh → tmesh_robots: poses
tmesh.adversaries → tmesh.node: lone=faults
tmesh.adversaries → tmesh.simulation.adversaries: colluders false_links tampering
tmesh.cli → tmesh.cli.poses: fuse_calibration fuse_doubts fuse_plane fuse_replay fuse_trails ros
tmesh.cli → tmesh_lab.commands: accuracy area asic boards convergence exports fusion link oracles
    radio sim speedup
tmesh.cli → tmesh_lab.legacy.commands: arena bench claims exclusions growth hops live outage
    overload reality scale start swarms ties timing traces vectors votes
tmesh.cli → tmesh_robots: poses=cli
tmesh.cli.report → tmesh.cli.poses: corrected_odometry fused_calibration fused_trails
    fused_trails_picture fused_trails_summary levels map_outcome map_panels map_picture
    run_animation run_mission run_trail_panels run_trail_summary understood_log
tmesh.compat → tmesh.legacy: importer moved=old_paths
tmesh.compat → tmesh.support: deprecation
tmesh.core → tmesh.core.tensor: golden tuned
tmesh.core → tmesh_robots: relax
tmesh.core.devices: matrices=interface tensor_core=commands
tmesh.core.devices → tmesh.core.geometry: geometry=client integer_operands=operands registration
    spectra=spectra_client
tmesh.core.devices → tmesh.core.isa: requests
tmesh.core.devices → tmesh.core.relax: relax=client relax_operands=operands wrappers
tmesh.core.devices → tmesh.core.tensor: core=matrices link_order norms operands pairs results
    rounding tensor_matrices=streamer tensor_packets=channel tensor_sweeps=sweeper triangles=packing
tmesh.core.devices → tmesh.legacy.resident: schedule
tmesh.core.devices → tmesh.legacy.sweeps: sweeps=client
tmesh.core.golden → tmesh.core.devices: engine=golden_engine
tmesh.core.golden → tmesh.core.geometry.golden: align compose geometry_unit=unit pauli_sweeps
    spectra
tmesh.core.golden → tmesh.core.numeric: quaternions series
tmesh.core.golden → tmesh.core.relax.golden: logarithms relax relax_unit=unit
tmesh.core.golden → tmesh.core.tensor.golden: tensor_unit=unit
tmesh.core.golden → tmesh.legacy.resident: fractions levels pauli
tmesh.core.golden → tmesh.legacy.sweeps: sweep_unit=unit_model
tmesh.core.isa → tmesh.core.geometry: spectra=commands
tmesh.core.isa → tmesh.core.relax: relax=commands
tmesh.core.isa → tmesh.core.tensor: tensor=commands
tmesh.core.relax → tmesh.core.isa: records=relax_records
tmesh.core.tensor → tmesh.core.tensor.tuned: quads
tmesh.core.tuned → tmesh.core.compiler: emitting helpers lanes tracing
tmesh.core.tuned → tmesh.core.geometry.tuned: align compose pauli_sweeps records
tmesh.core.tuned → tmesh.core.relax.tuned: relax relax_links=links relax_records=records
    relax_rows=rows short_lanes
tmesh.core.tuned → tmesh.core.tensor: quads
tmesh.devices → tmesh.core.devices: checks=operands
tmesh.devices → tmesh.legacy.rounds: evaluator
tmesh.finality → tmesh.consensus.wire: encoding=bitmasks
tmesh.finality → tmesh.legacy.first_release: coin
tmesh.finality → tmesh.legacy.rounds: voter
tmesh.formats → tmesh.formats.evidence: beliefs choices g2o g2o_records layouts links longitudes
    measurements parsed_files rotations sighting_columns sightings
tmesh.formats → tmesh.formats.surveys: delivery edge_columns edge_formats edges k7
tmesh.formats → tmesh.formats.tables: comments delimited exports flags ids missing_header numbers
    odd_rows optional_header quantities records table times units
tmesh.formats → tmesh.poses: bags logs=replay ros=topics trails=logs
tmesh.formats → tmesh.poses.logs: clocks
tmesh.formats.evidence → tmesh.poses.logs: sightings
tmesh.fusion: core=counting interference=robust_mean
tmesh.fusion → tmesh.legacy: older_frames=frames
tmesh.fusion → tmesh.legacy.frames: alignment=protocol gossip
tmesh.fusion → tmesh.poses: calibration maps trails
tmesh.fusion.density → tmesh.fusion.density.cycles: squares standing=consistency triangles
tmesh.fusion.density → tmesh.fusion.density.gluing: hyperedges polls=modes
tmesh.fusion.density → tmesh.fusion.density.gossip: interference qubits short_gossip=smoother
tmesh.fusion.density → tmesh.fusion.density.hypotheses: mending=local_search rivals=selection
tmesh.fusion.density → tmesh.fusion.density.refinement: polish=multigrid pruning
tmesh.fusion.density → tmesh.legacy.frames: search sheaf_check
tmesh.fusion.older_frames → tmesh.fusion.density: cocycle
tmesh.fusion.older_frames → tmesh.legacy.frames: alignment=protocol cycles=sheaf_check
tmesh.fusion.sheaf → tmesh.fusion.density: cocycle
tmesh.fusion.sheaf: attempts=search
tmesh.fusion.sheaf → tmesh.legacy.frames: cycles=sheaf_check
tmesh.fusion.sheaf → tmesh.poses.maps: backbone laplacian
tmesh.fusion.trails: drawing=results
tmesh.fusion.trails → tmesh.fusion.trails.acquisition: locating=acquire refinement=search search
    snapshots staging=stages starts
tmesh.fusion.trails → tmesh.fusion.trails.frontend: anchor_table cells inputs jumps odometry
    rounding targets trail
tmesh.fusion.trails → tmesh.fusion.trails.graph: interpolation known paths=window poses residuals
    rows=measurements survey=factor_graph thinning=selection vagueness=selection
tmesh.fusion.trails → tmesh.fusion.trails.integrity: anchoring backing granting=checks
    hearsay=one_sided mixture=spread rivals widening
tmesh.fusion.trails → tmesh.fusion.trails.messages: chart=encoded_map chart_bytes=map_bytes
    checkpoint drift report report_bytes
tmesh.fusion.trails → tmesh.fusion.trails.solver: bodies framework schedule
tmesh.fusion.trails → tmesh.fusion.trails.tracking: audit correction ensemble filtering=tick
    prediction priors publishing=assessment
tmesh.genesis → tmesh.legacy.rounds: rules
tmesh.golden → tmesh.legacy.resident: rounds=fractions
tmesh.ledger → tmesh.consensus.wire: curve encoding keys
tmesh.ledger → tmesh.node.storage: journal
tmesh.legacy → tmesh.support: importer old_paths
tmesh.link → tmesh.core.link: transport=serial_port
tmesh.network → tmesh_lab.experiments: ether
tmesh.node → tmesh.legacy.rounds: rounds_host=host
tmesh.node → tmesh.node.handover: heritage membership seal seal_transfer successors
tmesh.node → tmesh.node.network: addresses broadcaster envelope exchange multicast parts reach
    replay_window sender_keys session transport udp zenoh
tmesh.node → tmesh.node.storage: archive beliefs journal_reader records
tmesh.node → tmesh.poses: ros
tmesh.poses.maps → tmesh.fusion: backbone
tmesh.report → tmesh.cli.report: section_arrows=run_arrows section_page=run_page
    section_picture=run_picture section_summary=run_summary
tmesh.report → tmesh.formats: tidy
tmesh.report → tmesh.legacy.rounds.report: page picture statements table
tmesh.report → tmesh.simulation.studies: study
tmesh.report → tmesh_hw: asic
tmesh.report → tmesh_lab.experiments: etcd live oracles protocols relays
tmesh.report → tmesh_lab.legacy.experiments: arena bench claims exclusions growth outage raft
    reality scale start swarms ties vectors
tmesh.sheaf → tmesh.fusion.density: cocycle
tmesh.sheaf → tmesh.fusion.sheaf: graph
tmesh.sheaf → tmesh.legacy.frames: cycles=sheaf_check search
tmesh.simulation → tmesh.simulation.poses: geometry
tmesh.simulation → tmesh_robots: poses=simulation
tmesh.simulation.adversaries → tmesh.simulation.poses: false_ranges false_reports false_worlds
tmesh.simulation.swarm → tmesh.simulation.poses: flights kalman least_squares levels logbook mishaps
    missions motions plain_ranges pose_trials scores site tracks
tmesh.swarm → tmesh.legacy.rounds: round_model=model
tmesh.swarm → tmesh.legacy.rounds.model: course rounds traffic
tmesh.swarm → tmesh.legacy.rounds.swarm: genesis=linear linear metrics outcomes result roster
    rounds_sampler=sampler rounds_summary=summary rounds_swarm=world simulation
tmesh.swarm → tmesh.simulation: studies
tmesh.swarm → tmesh.simulation.swarm: agenda=subsets conflict_sets=subsets run=runner
    section_result=result section_simulation=simulation section_world=world
tmesh_hw → tmesh_hw.export: concise=simplify_verilog
tmesh_hw → tmesh_hw.legacy: microcode resident rounds sweeps
tmesh_hw → tmesh_legacy: legacy=hw
tmesh_hw → tmesh_robots.hw: geometry poses relax
tmesh_hw.asic → tmesh_hw.poses: ring=asic_ring
tmesh_hw.asic → tmesh_lab.asic: equivalence fan_out glitches picture placement power report timing
tmesh_hw.blocks → tmesh_hw.eigen: entropy
tmesh_hw.blocks → tmesh_hw.legacy.resident: pauli_lane
tmesh_hw.blocks → tmesh_hw.legacy.rounds: quotient square_root
tmesh_hw.blocks → tmesh_hw.matrix: entrywise_mac kronecker operator_mac partial_trace
    partial_traces=entrywise_partial_trace
tmesh_hw.boards → tmesh_lab.fpga: figures
tmesh_hw.eigen: triangle=packed_solver
tmesh_hw.eigen → tmesh_hw.legacy.ring: jacobi_step ring ring_control ring_timing schedule sort
    timeline
tmesh_hw.engine → tmesh_hw: bundle=layouts
tmesh_hw.engine → tmesh_hw.eigen: eigensystem
tmesh_hw.engine: matrices=matrix_port words=packet_io
tmesh_hw.engine → tmesh_hw.legacy: microcode
tmesh_hw.engine → tmesh_hw.legacy.resident: interlock lookback=last_writer_table operators resident
tmesh_hw.engine → tmesh_hw.legacy.rounds: gather=operand_fetch rounds weigh=fraction_unit
tmesh_hw.engine → tmesh_hw.matrix: core gossip=two_body_datapath
tmesh_hw.engine → tmesh_hw.poses: geometry_port record_reader
tmesh_hw.engine.microcode → tmesh_hw.legacy.microcode: pieces=macros
tmesh_hw.ip → tmesh_hw.poses: gossip=gossip_block registration=registration_block relax=relax_block
tmesh_hw.matrix → tmesh_hw.legacy.matrix: kronecker operator_mac partial_trace
tmesh_hw.numbers → tmesh.legacy.first_release: add_subtract=arithmetic copies=arithmetic
    delayed=arithmetic multiply=arithmetic
tmesh_hw.numbers: one_of=onehot_mux
tmesh_hw.relax: kronecker=sums mac=residual partial_trace=gradient
tmesh_hw.synthesis → tmesh_hw.vendor.ecp5: floorplan
tmesh_hw.synthesis → tmesh_lab.fpga: area families routing xilinx
tmesh_hw.synthesis → tmesh_lab.legacy.experiments: timing
tmesh_lab.commands → tmesh_lab.legacy.commands: arena bench claims exclusions groups growth hops
    kernels live outage overload reality scale start swarms ties timing traces tracks vectors votes
tmesh_lab.experiments → tmesh_lab.experiments.poses: map_peers maps public_maps worlds
tmesh_lab.experiments → tmesh_lab.legacy.experiments: arena bench claims ether exclusions groups
    growth hops kernels map_ablations map_floods outage overload raft reality scale start swarms
    ties traces tracks vectors votes
tmesh_lab.experiments.trails → tmesh_lab.legacy.experiments: floods=trail_floods
    reasons=trail_reasons
tmesh_sim → tmesh_hw.ip: tensor_adapters=patient
tmesh_sim → tmesh_lab.asic: asic_engine=engine
tmesh_sim → tmesh_lab.experiments: accuracy board_time convergence
tmesh_sim → tmesh_legacy: legacy=sim
tmesh_sim → tmesh_robots: poses=sim
tmesh_sim → tmesh_robots.sim: engine_cycles
tmesh_sim: echo=loopback faults=bad_wire owners=bench_adapters packing=payload_rows
tmesh_sim → tmesh_sim.legacy: sweep_commands
tmesh_sim → tmesh_sim.poses: block_packets geometry_packets relax_adapters relax_operands
    relax_packets relax_vectors
tmesh_sim.benches → tmesh_sim.legacy: rate
"""

#: The names that left a module.
_NAMES = """
tmesh.adversaries → tmesh.legacy.first_release.adversaries: Adversary Crash DoubleSpend Equivocate
    Flip Forge HideLock Hold Invalid Late Minority Mute Phase Poll Random Replay Stale Stubborn View
    adversary
tmesh.adversaries.lone → tmesh.legacy.rounds.host: build_rounds_adversary
tmesh.campaigns.campaign → tmesh.simulation.campaigns.code: sources_digest
tmesh.cli.findings: Finding=ToolFinding
tmesh.cli.ledger_text → tmesh.cli.receipt_text: holds_receipt print_receipt verify_receipt
tmesh.cli.report.fused_trails → tmesh.cli.fuse_plane: cover_hidden_heights
tmesh.cli.report.run_stage_panels → tmesh.legacy.frames.panels: list_stage_panels
tmesh.consensus.streams → tmesh.legacy.rehearsal: Rehearsal
tmesh.consensus.streams.effects → tmesh.legacy.rehearsal: Rehearsal
tmesh.consensus.streams.relay: Relay=StreamRelay
tmesh.consensus.streams.tracker → tmesh.consensus.streams.pool: find_first_proposer
tmesh.core.devices.client → tmesh.legacy.resident.client: ABSENT EVENTS
tmesh.core.devices.engine: RelaxingDevice=EngineDevice
tmesh.core.devices.matrices → tmesh.core.devices.interface: MatrixOperations=Device
tmesh.core.devices.matrices → tmesh.core.tensor.results: MINIMUM_WEIGHT check_weight refuse_vanished
tmesh.core.devices.model → tmesh.core.tensor.host: DATAPATH FEW_MATRICES is_batch
tmesh.core.devices.model → tmesh.legacy.adapters: FEW_QUBITS
tmesh.core.devices.operands → tmesh.legacy.resident.arguments: EXCESS MOST_NEIGHBOURS agents
    bloch_vectors form is_unitary neighbours opinions
tmesh.core.devices.reference → tmesh.core.tensor.floats: mark_borderline
tmesh.core.devices.relax_operands → tmesh.core.relax.operands: check_bodies=_check_bodies
tmesh.core.devices.resident → tmesh.legacy.resident.store: Observation
tmesh.core.devices.self_test: Outcome=CheckOutcome
tmesh.core.devices.tensor_packets → tmesh.legacy.adapters: FEW_QUADS exchange_packets
tmesh.core.golden.engine → tmesh.legacy.resident.unit_model: Place
tmesh.core.golden.reference → tmesh.legacy.resident.floats: meet meet_in_order squared
    unchecked_meet
tmesh.core.golden.sweeps → tmesh.legacy.sweeps.unit_model: pack_qubits unpack_qubits
tmesh.core.isa.commands: Stream=BodyKind
tmesh.core.tensor.matrices → tmesh.core.devices.interface: CoreDevice=Device device_info
tmesh.core.tuned.lanes → tmesh.core.compiler.helpers: allocate_aligned copy_aligned
tmesh.core.tuned.lanes → tmesh.legacy.adapters: INTEGERS
tmesh.core.tuned.matrices → tmesh.core.tensor.tuned.screening: MARGIN
tmesh.core.tuned.pairs → tmesh.legacy.adapters: pack_states unpack_states
tmesh.core.tuned.programs → tmesh.core.tensor.tuned.programs: Program=VectorProgram
    Recorder=ProgramRecorder Word=ProgramWord
tmesh.core.tuned.programs → tmesh.core.tensor.tuned.vector_machine: ADD AND DOWN FIRST_FREE
    LAST_DOWN LEFT LOOK_UP MULTIPLY OPPOSITE OR READ RIGHT ROTATE STEER SUBTRACT VECTOR WRITE XOR
tmesh.core.tuned.tracing → tmesh.legacy.adapters: list_features
tmesh.devices → tmesh.core.devices.link: SerialDevice UdpDevice
tmesh.devices → tmesh.core.devices.model: ModelDevice
tmesh.devices → tmesh.core.devices.netlist: NetlistDevice
tmesh.devices → tmesh.core.devices.reference: ReferenceDevice
tmesh.devices → tmesh.core.devices.verilator: VerilatorDevice
tmesh.devices.interface → tmesh.core.tensor.operands: KAPPAS
tmesh.devices.interface → tmesh.core.tensor.results: MINIMUM_WEIGHT check_weight
tmesh.devices.interface → tmesh.legacy.resident.store: Observation
tmesh.devices.interface → tmesh.support.errors: NotSupported
tmesh.experiments.speedup → tmesh_lab.experiments.workloads: draw_density_matrices
tmesh.finality → tmesh.legacy.first_release.coin: Coin
tmesh.finality → tmesh.legacy.rounds.decision: Decision
tmesh.finality → tmesh.legacy.rounds.voter: Signed Summary Voter pack unpack
tmesh.finality.certificate → tmesh.consensus.finality.labels: LABELS LABEL_BYTES
tmesh.finality.certificate → tmesh.consensus.finality.slot: RESOURCE_BYTES
tmesh.finality.certificate → tmesh.legacy.rounds.decision: DECISION Decision FIRST_DECISION
    FirstDecision VOTE
tmesh.formats.beliefs → tmesh.formats.evidence.beliefs: Beliefs=BeliefTable
tmesh.formats.evidence → tmesh.formats.evidence.parsed_files: ParsedFile find_layout
tmesh.formats.evidence → tmesh.formats.evidence.questions: EvidenceTable ReadOptions holds_map
    list_paths read_evidence read_other read_questions
tmesh.formats.evidence → tmesh.poses.logs.sightings: read_maps
tmesh.formats.evidence.g2o → tmesh.poses.logs.pose_graphs: parse_pose_graph
tmesh.formats.evidence.questions → tmesh.poses.logs.sightings: read_maps
tmesh.formats.g2o_records → tmesh.formats.evidence.g2o_records: Records=G2oRecords
tmesh.formats.layouts → tmesh.formats.evidence.layouts: Form=Notation Layout=TableLayout
tmesh.formats.trails.log → tmesh.poses.logs.entries: Sort
tmesh.frames → tmesh.core.isa.tables: tables=of_frames
tmesh.fusion.blocks.kind → tmesh.fusion.blocks.report: INVALID
tmesh.fusion.calibration.estimate → tmesh.poses.calibration.graph: MIN_PAIRS
tmesh.fusion.choice → tmesh.fusion.encoding: MAX_LABEL_BYTES
tmesh.fusion.density.cocycle → tmesh.legacy.frames.protocol: match_ends
tmesh.fusion.density.collapse → tmesh.legacy.frames.collapse: CollapsedFrames collapse_frames
    measure_disagreement
tmesh.fusion.density.gluing → tmesh.fusion.density.gluing.levels: LocalSections descend_levels
    fade_misses=smooth_frames glue_sections
tmesh.fusion.density.gluing → tmesh.fusion.density.thresholds: MAX_HYPEREDGE
tmesh.fusion.density.gossip → tmesh.fusion.density.gossip.sweeps: LEVELS Moment QubitGossip
    SWEEPS_PER_RESCALE colour_links round_weights
tmesh.fusion.density.gossip → tmesh.fusion.density.stages: GossipSnapshot
tmesh.fusion.density.gossip → tmesh.legacy.frames.gossip: FrameGossip Gossip=FrameGossip
    SWEEPS_PER_PROJECTION
tmesh.fusion.density.interference → tmesh.fusion.density.estimate: Candidate=FrameEstimate
tmesh.fusion.density.mending: Mender=LocalSearch
tmesh.fusion.density.polish: weight_frames=fit_weighted
tmesh.fusion.density.polls: Polls=RotationModes hold_polls=find_modes
tmesh.fusion.density.protocol → tmesh.legacy.frames.protocol: MAX_PASSES align_frames
tmesh.fusion.density.pruning → tmesh.fusion.density.refinement.discounting: discount_noisy
tmesh.fusion.density.qubits → tmesh.legacy.frames.qubits: fit_frames prepare_qubits
tmesh.fusion.density.recording → tmesh.legacy.adapters: record_stages
tmesh.fusion.density.rivals: Contest=ModelSelection Jury=HypothesisScorer JuryScore=HypothesisScore
    Polish=Refinement
tmesh.fusion.density.short_gossip: ShortGossip=GossipSmoother apply_turns=apply_corrections
    find_step=subtract_ends
tmesh.fusion.density.standing: Credit=LinkWeights credit_links=weigh_links
tmesh.fusion.maps.survey → tmesh.poses.maps.survey: Survey=MapSurvey
tmesh.fusion.plain → tmesh.fusion.rays: LENGTH_SLACK
tmesh.fusion.sheaf.attempts → tmesh.fusion.sheaf.holonomy: Compose
tmesh.fusion.sheaf.search → tmesh.legacy.frames.search: FrameSearch MAX_PROPOSALS
tmesh.fusion.trails.bodies → tmesh.poses.trails.graph.odometry_noise: add_drift estimate_stretches
tmesh.fusion.trails.cells → tmesh.legacy.trail_pickles: Cell
tmesh.fusion.trails.checkpoint → tmesh.poses.trails.recipe: is_audit_due
tmesh.fusion.trails.drawing → tmesh.poses.trails.results: draw_chart=round_estimate
    explain_chart=list_diagnostics
tmesh.fusion.trails.granting → tmesh.poses.trails.integrity.estimate: Grants
tmesh.fusion.trails.granting → tmesh.poses.trails.integrity.spread: judge_spread
tmesh.fusion.trails.hearsay → tmesh.poses.trails.integrity.one_sided: mark_hearsay=mark_one_sided
    mute_hearsay=plan_silence
tmesh.fusion.trails.locating → tmesh.poses.trails.integrity.estimate: Solution=SwarmEstimate
tmesh.fusion.trails.odometry → tmesh.legacy.trail_pickles: Instant Sample
tmesh.fusion.trails.odometry → tmesh.poses.trails.frontend.odometry: KEPT_INSTANTS=KEPT_KEYFRAMES
    RESTING_INSTANTS=RESTING_KEYFRAMES
tmesh.fusion.trails.odometry → tmesh.poses.trails.messages.report: rotate
tmesh.fusion.trails.paths → tmesh.poses.trails.graph.ranks: find_median
tmesh.fusion.trails.paths → tmesh.poses.trails.graph.window: Paths=Window drop_stale=drop_ended
tmesh.fusion.trails.poses → tmesh.poses.trails.graph.poses: turn_points=rotate_points
tmesh.fusion.trails.refinement → tmesh.poses.trails.integrity.gaps: mark_slipped
tmesh.fusion.trails.report → tmesh.poses.trails.messages.report: MAX_INSTANTS=MAX_KEYFRAMES
tmesh.fusion.trails.residuals → tmesh.poses.trails.graph.residuals:
    compute_residuals=evaluate_residuals place_rows=locate_ends
tmesh.fusion.trails.rounding → tmesh.legacy.trail_pickles: PackedInstant
tmesh.fusion.trails.rounding → tmesh.poses.trails.frontend.keyframe_table: Setup
tmesh.fusion.trails.rows → tmesh.poses.trails.graph.residuals: MIN_DEVIATION=MIN_SIGMA PAIR_BASE
    Rows=Residuals pair_nodes
tmesh.fusion.trails.search → tmesh.poses.trails.integrity.outliers: SheafCheck=GraphFit blame_robots
    judge_edges
tmesh.fusion.trails.search → tmesh.poses.trails.integrity.rivals: Candidates
tmesh.fusion.trails.solver.biases → tmesh.legacy.adapters: OFFSET_SIGNS
tmesh.fusion.trails.survey → tmesh.poses.trails.graph.factor_graph: TrailSurvey=FactorGraph
tmesh.fusion.trails.survey → tmesh.poses.trails.graph.scales: MAX_PLACE_UNITS=MAX_KNOWN_UNITS
    MAX_POINT_UNITS MAX_RANGE_UNITS UNITS_PER_DEVIATION=UNITS_PER_SIGMA
tmesh.fusion.trails.thinning → tmesh.poses.trails.graph.selection: thin_rows=thin_residuals
tmesh.fusion.trails.tracking → tmesh.poses.trails.pipeline: MAX_WITNESSES=MAX_REPORTS locate_trails
tmesh.genesis → tmesh.legacy.rounds.rules: SwarmRules
tmesh.golden.sweeps → tmesh.core.tensor.tuned.sweeps: run_sweeps
tmesh.ledger.reconcile → tmesh.consensus.wire.reconciliation: BYTES CUTS IDS LISTED RANGES
tmesh.ledger.reconcile → tmesh.support.errors: InvalidMessage
tmesh.legacy.frames.gossip: Gossip=FrameGossip
tmesh.network.network → tmesh.simulation.network.channel: BLOCK
tmesh.node.catch_up → tmesh.legacy.rounds.host: concerns
tmesh.node.catch_up: Kind=MessageKind
tmesh.node.members → tmesh.consensus.finality.slot: SUCCESSION
tmesh.node.members → tmesh.legacy.rounds.decision: succession
tmesh.node.members → tmesh.legacy.rounds.rules: RULES
tmesh.node.members → tmesh.node.cards: DOMAIN LARGEST_CARD LONGEST_ADDRESS VOTE_KEY_DOMAIN VoteCard
    link_key
tmesh.node.members → tmesh.node.network.addresses: checked_address split_address
tmesh.node.members → tmesh.node.protocols: name_reserved_slot
tmesh.node.network.transport: Transport=NodeTransport
tmesh.node.node → tmesh.legacy.rounds.host: FAREWELL
tmesh.node.ros.transforms → tmesh.poses.topics.transforms: MAX_DEPTH MAX_SAMPLES NORM_TOLERANCE
    read_motion read_quaternion read_time
tmesh.node.ros.tree → tmesh.poses.ros.survey: WIDTH_PER_ERROR
tmesh.node.sections_host → tmesh.node.participation: REMEMBERED_SLOTS
tmesh.node.session → tmesh.node.network.replay_window: WINDOW
tmesh.packets → tmesh.core.isa.commands: Command ROUNDS
tmesh.packets → tmesh.core.isa.tables: tables=of_packets
tmesh.report.arena → tmesh.legacy.rounds.model.campaign: EPOCHS
tmesh.report.arena → tmesh.simulation.studies.cells: cell_of=encode_cell
tmesh.report.picture → tmesh.support.figures: check_suffix
tmesh.report.study → tmesh.cli.report.bands: check_picture
tmesh.report.study → tmesh.simulation.studies.variation: Finite MOST_VALUES Steps
tmesh.ros.bridge → tmesh.poses.ros.problems: WARNING_INTERVAL
tmesh.ros.translator → tmesh.poses.topics.transforms: NORM_TOLERANCE
tmesh.schedule → tmesh.legacy.resident.schedule: bundles
tmesh.sheaf → tmesh.legacy.sheaf.cellular: EXPLAINED FITS REFINEMENTS SHIFT
tmesh.sheaf → tmesh.legacy.sheaf.linear_algebra: Matrix TOLERANCE
tmesh.simulation.adversaries.false_ranges → tmesh.simulation.adversaries.false_reports: FLOODS
    flood_reports halve_odometry
tmesh.simulation.campaigns.chunks: Answer=ChunkReply
tmesh.simulation.poses.mishaps → tmesh.simulation.swarm.reboots: Reboot
tmesh.simulation.swarm.result: Estimate=ProvisionalValue
tmesh.simulation.swarm.trials → tmesh.simulation.swarm.pose_trials: MapTrial TrailTrial
tmesh.support.kernel_cache → tmesh.support.locks: POLL
tmesh.support.kernel_cache → tmesh.support.machine_code: failures log
tmesh.swarm → tmesh.legacy.first_release.sweep: Sweep sweep
tmesh.swarm → tmesh.legacy.rounds.swarm.linear: genesis=linear linear
tmesh.swarm → tmesh.legacy.rounds.swarm.result: Result
tmesh.swarm.genesis → tmesh.legacy.rounds.swarm.linear: Genesis=Linear genesis=linear
tmesh.swarm.limits → tmesh.legacy.rounds.swarm.protocol: MAX_DELIBERATIONS MAX_PROBABILITIES
tmesh.swarm.outcomes → tmesh.simulation.network.topology: links_of
tmesh.swarm.rounds → tmesh.legacy.first_release.sweep: DECIDED Sweep sweep
tmesh.swarm.runner → tmesh.legacy.rounds.swarm.runner: World
tmesh.swarm.runner → tmesh.simulation.swarm.event_loop: KILLING
tmesh.swarm.runner → tmesh.support.garbage: COLLECT_AFTER
tmesh.swarm.studies.measures → tmesh.legacy.rounds.model.campaign: EPOCHS play_rounds
tmesh.swarm.studies.measures → tmesh.simulation.studies.measures: play_questions=play_messages
tmesh.swarm.studies.measures → tmesh.simulation.swarm.sections: QUESTION_METRICS
tmesh.swarm.tables → tmesh.legacy.first_release.states_file: TOLERANCE=_TOLERANCE
tmesh.swarm.unused → tmesh.legacy.rounds.model.campaign: UNUSED_IN_ROUND_MODEL
tmesh_hw.asic.library: Kind=CellType
tmesh_hw.asic.netlist: Cell=StandardCell
tmesh_hw.asic.operands: Workload=Stimulus
tmesh_hw.blocks → tmesh_hw.eigen: Entropy
tmesh_hw.blocks → tmesh_hw.legacy.resident: PauliLane
tmesh_hw.blocks → tmesh_hw.legacy.rounds.quotient: Quotient
tmesh_hw.blocks → tmesh_hw.legacy.rounds.square_root: SquareRoot
tmesh_hw.blocks → tmesh_hw.matrix: EntrywiseMac Kronecker OperatorMac PartialTrace
    PartialTraces=EntrywisePartialTrace
tmesh_hw.blocks.block_memory → tmesh_hw.vendor.ecp5.macros: SHAPES
tmesh_hw.blocks.crossing → tmesh.core.isa.datagrams: FASTEST_LINK count_engine_cycles
tmesh_hw.blocks.partial_traces → tmesh_hw.matrix: PartialTraces=EntrywisePartialTrace
tmesh_hw.boards.build: Report=RoutingReport
tmesh_hw.boards.build → tmesh_hw.tools: TOOLS
tmesh_hw.concise → tmesh_hw.export.simplify_verilog: concise=simplify_verilog
tmesh_hw.eigen.operations: Recording=OperationList
tmesh_hw.eigen.ring → tmesh_hw.legacy.ring.jacobi_step: GROUP
tmesh_hw.engine → tmesh_hw.eigen: Eigensystem
tmesh_hw.engine → tmesh_hw.layouts: word_layout
tmesh_hw.engine → tmesh_hw.legacy.microcode: MicrocodedEngine
tmesh_hw.engine → tmesh_hw.legacy.resident: Interlock Lookback=LastWriterTable Resident distance
tmesh_hw.engine → tmesh_hw.legacy.rounds: Rounds
tmesh_hw.engine → tmesh_hw.matrix: GossipDatapath=TwoBodyDatapath core_layouts
tmesh_hw.engine.decoder: Decoder=PacketDecoder
tmesh_hw.engine.engine → tmesh_hw.legacy.resident.operators: COEFFICIENTS
tmesh_hw.engine.gather → tmesh_hw.legacy.rounds.operand_fetch: Gather=OperandFetch
tmesh_hw.engine.gossip → tmesh_hw.matrix: GossipDatapath=TwoBodyDatapath
tmesh_hw.engine.lookback → tmesh_hw.legacy.resident: Lookback=LastWriterTable
tmesh_hw.engine.matrices → tmesh_hw.engine.matrix_port: Matrices=MatrixPort
tmesh_hw.engine.microcode.pieces → tmesh_hw.legacy.microcode.macros: Pieces=Macros
tmesh_hw.engine.packet_io → tmesh_hw.legacy.resident.bundle_reader: BundleReader
tmesh_hw.engine.weigh → tmesh_hw.legacy.rounds.fraction_unit: Weigh=FractionUnit
tmesh_hw.ethernet: DatagramLink=BoardDatagramLink
tmesh_hw.ethernet.link: DatagramLink=BoardDatagramLink
tmesh_hw.geometry.link_scheduler: LinkScheduler=GossipScheduler
tmesh_hw.ip.data_sheet → tmesh_hw.ip.routed: read_routed
tmesh_hw.link: Link=BoardLink
tmesh_hw.link.link: Link=BoardLink
tmesh_hw.numbers → tmesh.legacy.first_release.arithmetic: add_subtract copies delayed multiply
tmesh_hw.numbers: one_of=onehot_mux
tmesh_hw.numbers → tmesh_hw.vendor: MULTIPLY_LATENCY
tmesh_hw.numbers.delayed → tmesh_hw.vendor.simulation: LEAST
tmesh_hw.numbers.multiply → tmesh_hw.vendor: MULTIPLY_LATENCY
tmesh_hw.numbers.one_of → tmesh_hw.numbers: one_of=onehot_mux
tmesh_hw.relax.kronecker → tmesh_hw.relax.sums: RowKronecker=RowSums
tmesh_hw.relax.mac → tmesh_hw.relax.residual: RowMac=RowResidual
tmesh_hw.relax.partial_trace → tmesh_hw.relax.gradient: LinkTrace=LinkGradient
tmesh_hw.sweeps.formats → tmesh_hw.layouts: pulses
tmesh_hw.sweeps.formats → tmesh_hw.numbers.pipeline: delay_pulse hold
tmesh_hw.sweeps.formats → tmesh_hw.numbers.rounding: exceeds
tmesh_hw.synthesis.timing → tmesh_lab.legacy.experiments.timing: Design=TimedDesign
tmesh_hw.vendor: Verilator=Simulation
tmesh_lab.experiments.accuracy: Row=AccuracyRow
tmesh_lab.experiments.etcd: Client=EtcdClient Member=EtcdMember
tmesh_lab.experiments.fusion → tmesh_lab.legacy.experiments.fusion_tables: AGENTS ATTACKS FAULTS
    is_off measure_attitude measure_cost measure_frames measure_honest measure_warnings
tmesh_lab.experiments.live: Case=LiveCase
tmesh_lab.experiments.live → tmesh_lab.legacy.experiments.slot_latency: CASES KINDS measure
    read_costs report
tmesh_lab.experiments.maps → tmesh_lab.legacy.experiments.map_tables: measure_cost measure_probing
    measure_speed measure_steps time_call
tmesh_lab.experiments.meshes: Mesh=FramesCase
tmesh_lab.experiments.oracles: Measured=SimulatedMean
tmesh_lab.experiments.protocols: Row=ProtocolRow
tmesh_lab.experiments.public_maps → tmesh_lab.legacy.experiments.map_tables: measure_graphs
tmesh_lab.experiments.speedup: Comparison=WorkloadTimes
tmesh_lab.experiments.streams: Setup=StreamSetup
tmesh_lab.experiments.trails.accuracy → tmesh_lab.legacy.experiments.trail_tables: HONEST MOTIONS
    measure_backed measure_covariances measure_honest measure_motions measure_real
tmesh_lab.experiments.trails.peers: FactorGraph=GtsamGraph
tmesh_lab.experiments.trails.recordings: Window=RecordedWindow
tmesh_lab.experiments.trails.speed → tmesh_lab.experiments.trails.stopwatch: T
tmesh_lab.experiments.trails.speed → tmesh_lab.experiments.trails.workload: TURNS
tmesh_lab.experiments.workloads: Peer=PeerSoftware
tmesh_lab.legacy.experiments.arena: Row=ArenaRow
tmesh_lab.legacy.experiments.bench: Row=BenchRow
tmesh_lab.legacy.experiments.claims: Table=ClaimTable
tmesh_lab.legacy.experiments.growth: Point=GrowthPoint
tmesh_lab.legacy.experiments.kernels: Row=KernelRow
tmesh_lab.legacy.experiments.scale: Point=ScalePoint
tmesh_lab.protocols.protocol: Heard=PollAnswers
tmesh_sim.benches.axi_rules: Channel=AxiChannel
tmesh_sim.benches.ethernet_host: Host=EthernetHost
tmesh_sim.benches.lan_traffic: Station=LanStation
tmesh_sim.benches.stream_bench → tmesh_sim.benches.driver: list_payload_ports
tmesh_sim.benches.stream_bench → tmesh_sim.legacy.stream_bench: StreamBench a_reset_obeys_axi
tmesh_sim.block_vectors → tmesh_sim.legacy.block_vectors: draw_auditor draw_engine
    draw_matrix_engine draw_operator_mac draw_partial_trace draw_pauli_lane draw_quotient
    draw_square_root
tmesh_sim.block_vectors → tmesh_sim.poses.geometry_vectors: draw_align draw_compose
tmesh_sim.echo → tmesh_sim.loopback: Echo=Loopback
tmesh_sim.engine_packets → tmesh_sim.legacy.engine_packets: bundles draw_matrix_sections
    engine_config list_refused sections
tmesh_sim.fuzz: Noise=NoisyConnection
tmesh_sim.harness → tmesh_sim.toolchain: CXXFLAGS
tmesh_sim.owners → tmesh_hw.legacy.resident: PatientLane
tmesh_sim.payload_rows: Field=PayloadField
tmesh_sim.relax_adapters → tmesh_hw.boards.simulated_clocks: TwoClockEngine
tmesh_sim.vectors → tmesh_sim.operands: at_limits eigenvalues hermitian highest integers near_tie
    near_ties operators spectra states
"""


def _parse_rows(table: str, separator: str) -> dict[str, str]:
    moved = {}
    for row in table.replace("\n    ", " ").strip().splitlines():
        places, members = row.split(": ")
        old, _, new = places.partition(" → ")
        for member in members.split():
            name, _, new_name = member.partition("=")
            moved[old + separator + name] = (new or old) + separator + (new_name or name)
    return moved


#: Maps each old import path, `module` or `module:name`, to its successor.
MOVED = _parse_rows(_MODULES, ".") | _parse_rows(_NAMES, ":")
MOVED["tmesh.legacy"] = "tmesh_legacy"  # no row can lead to a top-level package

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
