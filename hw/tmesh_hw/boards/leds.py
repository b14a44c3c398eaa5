"""LEDs that tell a user how far a board has come: its clock runs, its link is up, data arrive."""

import math
from typing import Any

from amaranth import Module, Signal, Value
from amaranth.lib import io, wiring
from amaranth.lib.wiring import In, Out


class StatusLights(wiring.Component):
    """Slows a board's signs of life down, so that an eye can follow them.

    Parameters
    ----------
    hertz: the clock rate.

    Members
    -------
    receiving: High while data arrive; one cycle is enough.
    heartbeat: Blinks about once a second.
    traffic: Flashes eight times as fast, while data arrive.
    """

    def __init__(self, *, hertz: float) -> None:
        self.hertz = hertz
        super().__init__({"receiving": In(1), "heartbeat": Out(1), "traffic": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        cycles, before, received = Signal(round(math.log2(self.hertz))), Signal(), Signal()
        m.d.comb += self.heartbeat.eq(cycles[-1])
        m.d.sync += [cycles.eq(cycles + 1), before.eq(cycles[-4])]
        with m.If(before != cycles[-4]):
            m.d.sync += self.traffic.eq(received & ~self.traffic)
            with m.If(~self.traffic):
                m.d.sync += received.eq(0)
        with m.If(self.receiving):
            m.d.sync += received.eq(1)
        return m


def add_leds(m: Module, platform: Any, lights: StatusLights, linked: Signal) -> None:
    """Show clock, link and traffic on the platform's first three LEDs, in this order.

    RGB LEDs show them in red, green and blue. A single one shows all three.
    """
    shown: list[Value | int] = [lights.heartbeat, linked, lights.traffic]
    leds = [platform.request(*key, dir="-") for key in platform.resources if key[0] == "led"]
    driven = list(zip(leds, shown, strict=False))
    rgb_numbers = [number for name, number in platform.resources if name == "rgb_led"]
    for number in rgb_numbers:
        led = platform.request("rgb_led", number, dir="-")
        for colour, pin in enumerate((led.r, led.g, led.b)):
            is_used = colour == number or len(rgb_numbers) == 1
            # The FPGA's pull-down would make an undriven colour glow.
            driven.append((pin, shown[colour] if is_used else 0))
    for number, (pin, level) in enumerate(driven):
        m.submodules[f"led{number}"] = buffer = io.Buffer("o", pin)
        m.d.comb += buffer.o.eq(level)
