"""The genesis of a swarm: members, fault bound, links and rules, and the swarm id of all of it."""

from tmesh.genesis.genesis import Genesis
from tmesh.genesis.rules import SwarmRules
from tmesh.genesis.section_rules import Deciders, SectionRules, Team

__all__ = ["Deciders", "Genesis", "SectionRules", "SwarmRules", "Team"]
