/* A RISC-V soft core runs a sweep on the exported tensor engine, through its registers. Run these
 * commands in this folder, with T-MESH's `.venv` activated. `make setup` installs the PicoRV32, and
 * Debian has the compiler as gcc-riscv64-unknown-elf.
 *
 *     tmesh verilog --config ulx3s-25f-tensor --mailbox --name engine --folder .
 *     riscv64-unknown-elf-gcc -march=rv32i -mabi=ilp32 -O2 -Wall -ffreestanding -nostdlib \
 *         -T firmware.ld -Wl,--no-warn-rwx-segments -o firmware.elf firmware.c
 *     riscv64-unknown-elf-objcopy -O binary firmware.elf firmware.bin
 *     cpu=$(python -c 'import pythondata_cpu_picorv32 as cpu; print(cpu.data_location)')
 *     verilator-cli --binary --top soc -MAKEFLAGS CFG_CXXFLAGS_PCH_I=-include \
 *         "$cpu/picorv32.v" engine.v soc.v
 *     obj_dir/Vsoc
 */
#include <stddef.h>

#include "engine.h"

/* The addresses of soc.v. Its console prints a character or a number for each write. */
#define ENGINE ((volatile uint32_t *)0x80000000)
#define CONSOLE_CHARACTER (*(volatile int32_t *)0x10000000)
#define CONSOLE_NUMBER (*(volatile int32_t *)0x10000004)

enum { ONE = 1 << ENGINE_FRACTION, HALF = ONE / 2, QUBITS = 3, LINKS = 2, SWEEPS = 4 };

/* Each qubit is ρ00, ρ11, Re ρ01 and Im ρ01. These point along z, x and y. */
static int32_t qubits[QUBITS * 4] = {ONE, 0, 0, 0,   HALF, HALF, HALF, 0,   HALF, HALF, 0, -HALF};

/* The square root of SWAP, with the real and the imaginary part of each entry. */
static const int32_t unitary[] = {
    ONE, 0,      0,     0,      0,     0,     0, 0,
      0, 0,   HALF,  HALF,   HALF, -HALF,     0, 0,
      0, 0,   HALF, -HALF,   HALF,  HALF,     0, 0,
      0, 0,      0,     0,      0,     0,   ONE, 0};

/* Each link is two qubits, the first quad of its operator, and a weight that only rotations use. */
static const int32_t links[] = {0, 1, 0, 0,   1, 2, 0, 0};

static uint8_t packet[ENGINE_PACKET_BYTES(ENGINE_OPERATOR_QUADS)];
static uint8_t reply[ENGINE_REPLY_BYTES + ENGINE_PACKET_BYTES(QUBITS)];

static void print(const char *text, const int32_t *numbers, int count) {
  while (*text) CONSOLE_CHARACTER = *text++;
  while (count--) CONSOLE_NUMBER = *numbers++;
  CONSOLE_CHARACTER = '\n';
}

static int32_t read_cycles(void) {
  int32_t cycles;
  __asm__ volatile("rdcycle %0" : "=r"(cycles) : : "memory");
  return cycles;
}

/* Sends a command with `quads` of `numbers`, sleeps until its reply is there, and receives it. */
static void run(uint8_t command, uint32_t argument, const int32_t *numbers, uint32_t quads) {
  engine_send(ENGINE, packet, engine_pack(packet, command, 0, argument, numbers, quads));
  __asm__ volatile(".insn r 0x0B, 4, 4, x0, x0, x0"); /* waitirq of the PicoRV32 */
  if (engine_receive(ENGINE, reply, sizeof reply) > sizeof reply) {
    print("the reply does not fit its buffer", NULL, 0);
    __builtin_trap();
  }
  if (reply[0] != ENGINE_STATUS_OK) {
    print("refused with the status", (int32_t[]){reply[0]}, 1);
    __builtin_trap();
  }
}

__attribute__((section(".start"))) void start(void) {
  engine_reset(ENGINE); /* this program has no startup code, so a restart clears no variable */
  ENGINE[ENGINE_INTERRUPT / 4] = 1;
  run(ENGINE_PUT_STATES, engine_argument(QUBITS, 0, 0), qubits, QUBITS);
  run(ENGINE_PUT_OPERATORS, engine_argument(ENGINE_OPERATOR_QUADS, 0, 0), unitary,
      ENGINE_OPERATOR_QUADS);
  run(ENGINE_PUT_LINKS, engine_argument(LINKS, 0, 0), links, LINKS);
  run(ENGINE_SWEEP_OPERATORS, engine_argument(1, 0, LINKS - 1), (int32_t[4]){SWEEPS - 1}, 1);
  run(ENGINE_GET_STATES, engine_argument(QUBITS, 0, 0), NULL, 0);
  engine_unpack_quads(reply, qubits, QUBITS);
  print("qubits after the sweeps:", qubits, 4 * QUBITS);

  /* A single step returns two qubits and their notes. */
  int32_t stepped[3 * 4], began = read_cycles();
  run(ENGINE_STEP, engine_argument(1, 0, 0), qubits, 2);
  engine_unpack_quads(reply, stepped, 3);
  int32_t cycles = read_cycles() - began;
  print("one more step on the first two:", stepped, 2 * 4);
  print("its cycles, with packing and unpacking:", &cycles, 1);
  __builtin_trap(); /* ends the simulation */
}
