"""The round model: a fast simulation of *rounds* in which no message is late or lost."""
