"""The twin of fast_dds_peer.cpp on Cyclone DDS, with the same arguments."""

import sys
import time

from extras.robots.tests.poses.ros.peer import STORE, Peer

#: What `rmw_cyclonedds` configures. Humble's default also leaves the participant without an index.
SETTINGS = {
    "default": "<Discovery><ParticipantIndex>none</ParticipantIndex></Discovery>",
    "localhost-only": (
        '<General><Interfaces><NetworkInterface address="127.0.0.1"/></Interfaces></General>'
    ),
    "localhost-range": (
        "<General><AllowMulticast>false</AllowMulticast></General>"
        "<Discovery><ParticipantIndex>auto</ParticipantIndex>"
        "<MaxAutoParticipantIndex>32</MaxAutoParticipantIndex>"
        '<Peers><Peer address="127.0.0.1"/></Peers></Discovery>'
    ),
}
TYPE = "tf2_msgs/msg/TFMessage"


def exchange_messages(setting: str, topic: str, digits: str, needle: str) -> str:
    peer, sent = Peer(0, SETTINGS[setting]), STORE.deserialize_cdr(bytes.fromhex(digits), TYPE)
    while True:
        peer.publish_message(topic, sent)
        for message in peer.take_new("/tf", "TFMessage"):
            if needle.encode() in (received := bytes(STORE.serialize_cdr(message, TYPE))):
                return received.hex()
        time.sleep(0.05)


if __name__ == "__main__":
    print(exchange_messages(*sys.argv[1:]))
