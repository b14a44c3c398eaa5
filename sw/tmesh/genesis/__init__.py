"""The genesis of a swarm: its members, fault bound, links and rules, hashed into the swarm id."""

from tmesh.genesis.genesis import Genesis
from tmesh.genesis.rules import SwarmRules
from tmesh.genesis.section_rules import Deciders, SectionRules, Team

__all__ = ["Deciders", "Genesis", "SectionRules", "SwarmRules", "Team"]
