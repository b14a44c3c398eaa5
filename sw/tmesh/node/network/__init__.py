"""How nodes reach each other: encrypted sessions over UDP, multicast or Zenoh."""
