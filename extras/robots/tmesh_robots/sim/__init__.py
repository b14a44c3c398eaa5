"""The vectors, packets and benches of the application's units: RELAX and geometry."""
