// Carries the packets of sweep.c over the AXI4-Stream ports of the Verilated engine.
#include <cstring>

#include "Vengine.h"
#include "engine.h"

static void tick(Vengine &engine) {
  for (int level : {0, 1}) {
    engine.aclk = level;
    engine.eval();
  }
}

extern "C" void exchange(const uint8_t *packet, uint32_t bytes, uint8_t *reply) {
  static Vengine engine;
  if (!engine.aresetn) tick(engine);  // all inputs start low, so the first call resets it
  engine.aresetn = engine.m_axis_tready = 1;
  for (bool has_ended = false; !has_ended; tick(engine)) {
    engine.s_axis_tvalid = bytes > 0;
    engine.s_axis_tlast = bytes == ENGINE_WORD_BYTES;
    if (bytes) std::memcpy(&engine.s_axis_tdata, packet, ENGINE_WORD_BYTES);
    if (bytes && engine.s_axis_tready) {
      packet += ENGINE_WORD_BYTES;
      bytes -= ENGINE_WORD_BYTES;
    }
    if (engine.m_axis_tvalid) {
      std::memcpy(reply, &engine.m_axis_tdata, ENGINE_WORD_BYTES);
      reply += ENGINE_WORD_BYTES;
      has_ended = engine.m_axis_tlast;
    }
  }
}
