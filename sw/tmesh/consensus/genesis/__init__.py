"""The genesis of a swarm: its members, fault bound, links and rules, hashed into the swarm id."""

from tmesh.consensus.finality.slot import Deciders
from tmesh.consensus.genesis.genesis import Genesis
from tmesh.consensus.genesis.section_rules import SectionRules, Team

__all__ = ["Deciders", "Genesis", "SectionRules", "Team"]
