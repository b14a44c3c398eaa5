"""The application's units behind the engine's packets, and as exported blocks."""
