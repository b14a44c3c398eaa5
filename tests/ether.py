"""An emulated network for real programs on this machine. It needs Linux and root.

Each host is a network namespace with one address. One process forwards all packets between their
TUN devices, and a channel model delays, loses and copies them. Real programs thus run under the
same network conditions as simulated agents.
"""

import asyncio
import contextlib
import ctypes
import fcntl
import os
import shutil
import socket
import struct
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Self

import numpy as np

from tmesh.simulation.network.channel import Channel
from tmesh.support.errors import ToolError

#: The device of packets without a link layer.
TUN = Path("/dev/net/tun")

#: The network of all hosts: 10.77.0.1 and on.
_PREFIX = bytes([10, 77])
_MASK = "255.255.0.0"

#: Packets that are read from a host before another one has its turn.
_BATCH = 64

# From linux/sched.h, linux/if_tun.h and linux/sockios.h.
_NEW_NETWORK, _SET_TUN, _TUN_WITHOUT_HEADER = 0x40000000, 0x400454CA, 0x1001
_SET_FLAGS, _SET_ADDRESS, _SET_MASK, _UP = 0x8914, 0x8916, 0x891C, 0x1


def missing() -> str:
    """Return why this machine cannot emulate a network with `Ether`; empty if it can."""
    if sys.platform != "linux" or not TUN.exists():
        return f"{TUN} is missing"
    if os.geteuid() != 0:
        return "only root can make networks"
    return "" if shutil.which("nsenter") else "nsenter is missing (Debian: util-linux)"


class Ether:
    """A context manager that emulates a network of `hosts` machines, as Linux network namespaces.

    The model `channel` delays and loses their packets, with random numbers from `seed`. To split
    the network at any time, set the attribute `apart` to the hosts to cut off from the others.
    Raises `ToolError` if this machine cannot run the emulation.
    """

    def __init__(self, hosts: int, channel: Channel, seed: int = 0) -> None:
        reason = missing()
        if reason:
            raise ToolError(f"ether: {reason}")
        self._hosts, self.apart = hosts, frozenset[int]()
        self._medium = channel.open(np.random.default_rng(seed))

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            self._networks, self._devices = list[int](), list[int]()
            for host in range(self._hosts):
                with ThreadPoolExecutor(1) as thread:  # a network belongs to its thread
                    network, device = thread.submit(
                        _enter_new_namespace, self.address(host)
                    ).result()
                for file, kept in ((network, self._networks), (device, self._devices)):
                    kept.append(file)
                    stack.callback(os.close, file)
            self._loop = asyncio.new_event_loop()
            stack.callback(self._loop.close)
            for host, device in enumerate(self._devices):
                self._loop.add_reader(device, self._forward_packets, host, device)
            switch = threading.Thread(target=self._loop.run_forever, name="ether", daemon=True)
            switch.start()
            stack.callback(switch.join)
            stack.callback(self._loop.call_soon_threadsafe, self._loop.stop)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *exception: object) -> None:
        self._stack.close()

    def address(self, host: int) -> str:
        """Return the IPv4 address of the emulated machine with index `host`."""
        return socket.inet_ntoa(_PREFIX + (host + 1).to_bytes(2))

    def command(self, host: int, command: Sequence[str]) -> list[str]:
        """Wrap a command line to run in the network namespace of the emulated machine `host`."""
        network = f"/proc/{os.getpid()}/fd/{self._networks[host]}"
        return ["nsenter", f"--net={network}", *command]

    def call[Result](self, host: int, function: Callable[[], Result]) -> Result:
        """Call a function in the network namespace of the emulated machine with index `host`.

        Sockets that the function opens stay in that namespace.
        """

        def work() -> Result:
            _check_errno(
                ctypes.CDLL(None, use_errno=True).setns(self._networks[host], _NEW_NETWORK)
            )
            return function()

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(work).result()

    def _forward_packets(self, source: int, device: int) -> None:
        for packet in _read_packets(device):
            for to in self._list_receivers(source, packet):
                if (source in self.apart) == (to in self.apart):
                    for delay in self._medium.transmit(source, to):
                        self._loop.call_later(delay, _write_packet, self._devices[to], packet)

    def _list_receivers(self, source: int, packet: bytes) -> list[int]:
        if packet[:1] >= b"\x50":  # of IPv6, only UDP to a multicast group passes
            is_multicast = packet[6] == socket.IPPROTO_UDP and packet[24] == 0xFF
            return [host for host in range(self._hosts) if is_multicast and host != source]
        to = int.from_bytes(packet[18:20]) - 1  # of the address in an IPv4 header
        return [to] if packet[16:18] == _PREFIX and 0 <= to < self._hosts else []


def _read_packets(device: int) -> Iterator[bytes]:
    for _ in range(_BATCH):
        try:
            yield os.read(device, 1 << 16)
        except BlockingIOError:
            return


def _write_packet(device: int, packet: bytes) -> None:
    with contextlib.suppress(OSError):  # a full queue loses packets, as a router's does
        os.write(device, packet)


def _enter_new_namespace(address: str) -> tuple[int, int]:
    """Move this thread into a new network namespace with one address.

    Returns the file descriptors of the namespace and of its TUN device.
    """
    _check_errno(ctypes.CDLL(None, use_errno=True).unshare(_NEW_NETWORK))
    device = os.open(TUN, os.O_RDWR | os.O_NONBLOCK)
    name = b"ether"
    fcntl.ioctl(device, _SET_TUN, struct.pack("16sH22x", name, _TUN_WITHOUT_HEADER))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        for request, value in ((_SET_ADDRESS, address), (_SET_MASK, _MASK)):
            ifreq = struct.pack("16sHH4s16x", name, socket.AF_INET, 0, socket.inet_aton(value))
            fcntl.ioctl(control, request, ifreq)
        for interface in (name, b"lo"):
            fcntl.ioctl(control, _SET_FLAGS, struct.pack("16sH22x", interface, _UP))
    return os.open(f"/proc/self/task/{threading.get_native_id()}/ns/net", os.O_RDONLY), device


def _check_errno(result: int) -> None:
    if result:
        error = ctypes.get_errno()
        raise ToolError(f"ether: {os.strerror(error)}")
