# Every target sets up what it needs; the only prerequisites are Python >= 3.11, make, g++ and perl.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
# The virtual environment must be active for Verilator, which calls `python`.
RUN := PATH="$(CURDIR)/$(BIN):$$PATH" VIRTUAL_ENV="$(CURDIR)/$(VENV)"
TMESH := $(RUN) $(BIN)/tmesh
WORKERS ?= 2
# Tests start Python hundreds of times, so they keep bytecode even where a container turns that off.
PYTEST := $(RUN) PYTHONDONTWRITEBYTECODE= PYTHONWARNINGS=error $(BIN)/python -m pytest -n $(WORKERS)

# Figures and checks that are commands of `tmesh`, too: `make growth ARGS="--seed 1"`, and
# `.venv/bin/tmesh growth --help` for all options.
REPORTS := accuracy area arena asic bench claims convergence doctor exclusions exports growth hops link live oracles outage overload protocols reality scale sim \
  start swarms ties vectors votes
ARGS ?=

.PHONY: setup run quick test slow check long lint docs bitstream verilog timing figures tables mutants fuzz finality schedules \
  exploration perturbations lock clean fpga $(REPORTS)

# Set-up: a line for each step, with its seconds.
define step
	@start=$$(date +%s); printf '%s ... ' "$(1)"; $(2) && echo "$$(($$(date +%s) - start)) s"
endef
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check

setup: $(VENV)/.done

$(VENV)/.done: requirements.lock pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' \
	  || { echo "tmesh: $(PYTHON) is older than 3.11; set PYTHON=/path/to/python3.11"; exit 2; }
	@for tool in g++ perl; do command -v $$tool >/dev/null \
	  || { echo "tmesh: $$tool not found; install it (Debian: apt-get install g++ perl)"; exit 2; }; done
	@$(PYTHON) -m venv $(VENV) \
	  || { echo "tmesh: $(PYTHON) cannot make a virtual environment (Debian: apt-get install python3-venv)"; exit 2; }
	$(call step,installing packages,$(PIP) --require-hashes -r requirements.lock)
	$(call step,installing tmesh,$(PIP) --no-deps --no-build-isolation --editable .)
	@touch $@

# Place and route: hundreds of megabytes that only some targets need.
fpga: $(VENV)/.fpga

$(VENV)/.fpga: $(VENV)/.done requirements-fpga.lock
	$(call step,installing place and route,$(PIP) --require-hashes -r requirements-fpga.lock)
	@touch $@

# DDS for `tmesh ros`, and MuJoCo for the example that flies.
.PHONY: robots
robots: $(VENV)/.robots

$(VENV)/.robots: $(VENV)/.done requirements-robots.lock
	$(call step,installing DDS and MuJoCo,$(PIP) --require-hashes -r requirements-robots.lock)
	@touch $@

$(VENV)/.docs: $(VENV)/.done requirements-docs.lock
	$(call step,installing Sphinx,$(PIP) --require-hashes -r requirements-docs.lock)
	@touch $@

$(VENV)/.mutants: $(VENV)/.done requirements-mutants.lock
	$(call step,installing mutmut,$(PIP) --require-hashes -r requirements-mutants.lock)
	@touch $@

# The main job: 64 drones find each other and a landing pad, through the Verilated core ecpix5-map.
run: setup
	$(TMESH) run map --picture build/run.svg --json build/run.json

# The software in about a minute. Every folder of tests/sw runs unless LONG_TESTS names it, so a new
# folder needs no entry. SAMPLE_TESTS stand in for the long folders.
LONG_TESTS := agent campaigns cli devices experiments finality ledger link node protocols report ros swarm
SAMPLE_TESTS := agent/test_favourite agent/test_source finality/test_certificate node/test_deciders
QUICK_TESTS := $(filter-out $(LONG_TESTS:%=tests/sw/%/),$(sort $(dir $(wildcard tests/sw/*/test_*.py)))) \
  $(SAMPLE_TESTS:%=tests/sw/%.py) tests/sw/test_*.py tests/test_*.py
quick: setup
	$(PYTEST) --dist worksteal -m "not slow" --deselect tests/test_docs.py::test_block_runs $(QUICK_TESTS)

# Every module, in minutes. `make slow` has the tests that take longer, and `make check` both.
test: setup
	$(PYTEST) --dist worksteal -m "not slow"

slow: setup
	$(PYTEST) --dist worksteal -m "slow and not long"

check: lint test docs slow

# Further formats, sizes and vendors, and the large boards. CI has no time for them.
long: setup
	$(PYTEST) --dist worksteal -m long

# The documentation as a site in build/site. Warnings are errors.
docs: $(VENV)/.docs
	$(BIN)/python docs/reference.py
	$(RUN) $(BIN)/sphinx-build --quiet --fail-on-warning --keep-going docs build/site

lint: setup
	$(BIN)/python docs/prose.py
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(RUN) $(BIN)/mypy

$(REPORTS): setup
	$(TMESH) $@ $(ARGS)

# The engine as Verilog with AXI ports and a FuseSoC core file: CONFIG=icebreaker for another one.
# BLOCK="cordic f=16" for a block, with options in ARGS.
CONFIG ?= default
verilog: setup
	$(TMESH) verilog $(if $(BLOCK),"$(BLOCK)",--config $(CONFIG)) $(ARGS)

# BOARD=icebreaker or ulx3s-25f: half a minute, a minute; docs/boards.md has the larger ones. SEED=4 places it
# otherwise, and ADDRESS is the IPv4 address of BOARD=ecpix5. Missed timing fails.
bitstream: fpga
	PYTHONHASHSEED=0 $(TMESH) bitstream "$(BOARD)" $(if $(SEED),--seed $(SEED)) $(if $(ADDRESS),--address "$(ADDRESS)")

# Figures of all boards, and what has changed; BOARD=icebreaker measures one first.
figures: fpga
	PYTHONHASHSEED=0 $(TMESH) measure boards $(BOARD) $(if $(SEEDS),--seeds $(SEEDS)) $(ARGS)

# Measures all tables of the pages again: hours. ONLY=area for those of `tmesh area`, and
# ONLY="'--n 4'" for the commands that contain this text.
tables: setup
	$(RUN) $(BIN)/python docs/tables.py $(ONLY)

# Routes engine and eigensolver on ECP5: hours. DESIGN="1 unit LFE5U-25F" SEEDS=1 for less.
timing: fpga
	$(TMESH) measure timing $(if $(DESIGN),--only "$(DESIGN)") $(if $(SEEDS),--seeds $(SEEDS)) \
	  $(if $(MISSING),--missing) $(ARGS)

# Changes code and circuits in SAMPLE small ways, drawn with SEED, and lists the changes that no test
# notices. ONLY="finality queue" for some packages and blocks. Fails if fewer than FLOOR % are noticed.
SAMPLE ?= 60
FLOOR ?= 0
mutants: $(VENV)/.mutants
	$(RUN) $(BIN)/python tests/mutants/report.py $(SAMPLE) $(or $(SEED),1) $(FLOOR) $(ONLY)

# Every schedule of four and five agents with a liar, planted bugs, and 100,000 random schedules.
finality: setup
	$(BIN)/python tests/sw/consensus/finality/model_checker.py
	$(BIN)/python tests/sw/consensus/finality/random_schedules.py
	$(BIN)/python -m tests.sw.consensus.finality.proposal_checker

# Agents of sections under an adversarial scheduler: SEEDS schedules, from the seed FIRST on.
.PHONY: sections
sections: setup
	$(BIN)/python -m tests.sw.consensus.sections.schedules $(or $(SEEDS),10000) $(FIRST)

# Agents under an adversarial scheduler, SCHEDULES of them with every kind of Byzantine agent.
SCHEDULES ?= 20000
schedules: setup
	$(BIN)/python tests/sw/legacy/rounds/agent/schedules.py $(SCHEDULES)

# Nodes that are killed, cut off, copied and out of disk: SWARMS runs in simulated time.
SWARMS ?= 1000
perturbations: setup
	$(BIN)/python -m tests.sw.node.perturbations $(SWARMS)

# Schedules of four agents for ROUNDS rounds in which at most LATE messages are late.
ROUNDS ?= 3
LATE ?= 1
exploration: setup
	$(BIN)/python tests/sw/legacy/rounds/agent/exploration.py $(ROUNDS) $(LATE)

# Every parser of bytes or files from outside, RUNS inputs of each: with 60,000 over a million in all.
RUNS ?= 60000
fuzz: setup
	TMESH_FUZZ=$(RUNS) $(PYTEST) tests/fuzz --hypothesis-seed=$(or $(SEED),1) -rP -q

# The digests of all kinds on an emulated Raspberry Pi 4, beside this machine's: minutes (needs Debian's qemu-user).
.PHONY: arm
arm: setup
	$(BIN)/python -m tests.aarch64

# The oldest version of each dependency that pyproject.toml allows, in an environment of its own (needs uv).
# TESTS=tests runs everything there.
.PHONY: lowest
LOWEST := build/lowest
TESTS ?= $(addprefix tests/sw/,cli/test_help.py cli/test_genesis.py cli/test_campaign_files.py cli/test_fuse.py \
  campaigns/test_failures.py swarm/test_unused.py report/test_bands.py report/test_page.py fusion/test_same_bits.py \
  wire/test_keys.py node/test_health.py node/test_zenoh.py link/test_link.py)
lowest:
	uv venv --quiet --clear --python $(PYTHON) $(LOWEST)
	uv pip install --quiet --python $(LOWEST) --resolution lowest-direct -r pyproject.toml --extra dev --extra robots --editable .
	PATH="$(CURDIR)/$(LOWEST)/bin:$$PATH" $(LOWEST)/bin/python -m pytest -m "not slow" -W ignore::DeprecationWarning $(TESTS)

# Re-pins the locks from pyproject.toml (needs uv).
COMPILE := uv pip compile --quiet --universal --python-version 3.11 --generate-hashes \
  --no-emit-index-url --no-emit-find-links --no-header --no-annotate pyproject.toml
lock:
	$(COMPILE) --extra dev -o requirements.lock
	$(COMPILE) --extra fpga -c requirements.lock -o requirements-fpga.lock
	$(COMPILE) --extra robots -c requirements.lock -o requirements-robots.lock
	$(COMPILE) --extra docs -c requirements.lock -o requirements-docs.lock
	$(COMPILE) --extra mutants -c requirements.lock -o requirements-mutants.lock

clean:
	rm -rf build $(VENV) .pytest_cache .mypy_cache .ruff_cache .hypothesis
