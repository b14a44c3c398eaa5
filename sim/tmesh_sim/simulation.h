// A Verilated top with its context and its trace: the part that all drivers share.
#pragma once

#include <memory>

#include "Vtmesh.h"
#include "verilated.h"
#ifdef TRACE_HEADER
#include TRACE_HEADER
#endif

namespace {

struct Simulation {
    VerilatedContext context;
    Vtmesh top{&context};
#ifdef TRACE_HEADER
    TRACE_CLASS trace;
#endif

    // Propagates the inputs. Each call is one time step of the trace.
    void evaluate() {
        top.eval();
#ifdef TRACE_HEADER
        trace.dump(context.time());
        context.timeInc(1);
#endif
    }
};

// Returns the handle of a new `Driver` after its reset. A driver is a `Simulation` with `reset()`.
template <class Driver>
void* open_driver([[maybe_unused]] const char* trace_path) {
    auto driver = std::make_unique<Driver>();
#ifdef TRACE_HEADER
    driver->context.traceEverOn(true);
    driver->top.trace(&driver->trace, 99);
    driver->trace.open(trace_path);
#endif
    driver->reset();
    return driver.release();
}

// Finishes the trace, and frees the handle.
template <class Driver>
void close_driver(void* handle) {
    const std::unique_ptr<Driver> driver{static_cast<Driver*>(handle)};
    driver->top.final();
#ifdef TRACE_HEADER
    driver->trace.close();
#endif
}

}  // namespace
