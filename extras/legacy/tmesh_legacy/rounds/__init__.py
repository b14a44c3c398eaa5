"""The older protocol *rounds*, which chooses labels; see docs/older/designs.md.

*Opinions.* The possible outcomes are the leaves of a binary tree. For each *branching* of the tree,
an agent holds an *opinion*: a number whose sign says which side it prefers. Its first opinion is
the difference between the greatest probabilities on the two sides, limited by the rule `cap`. An
opinion is the z component of a diagonal density matrix. Off-diagonal entries would let a liar keep
the entropy low without choosing a side.

An *update* averages an agent's opinion with those of some neighbours. An agent that *amplifies*
then pushes the mean towards certainty. `tmesh_legacy.rounds.agent.evaluate` defines the exact
arithmetic. An opinion *settles* after `beta` amplified updates in a row with an entropy below
`epsilon`. Once the settled opinions lead to one outcome, the author attests it.

*Statements.* In each *round*, an agent signs a *statement* of its update. The statement cites its
inputs, which are the previous statements of the neighbours on the agent's *list*. A hash *draws*
about `k` neighbours for the list, and those that stay silent are removed.

*Audits.* A receiver recomputes each statement before it uses it, since liars could otherwise impose
their outcome. A false step is a fraud proof, and so are two statements for one round. After a
proof, the agents start a new *generation* at round 0, without the liar. At the level `sampled`, an
agent checks only its drawn neighbours, and follows random *walks* through their citations. Each
statement then carries a *sight*, which summarises the earlier rounds for the test below.

*Amplification.* If two camps amplify opposite opinions, the vote fails and needs another epoch. An
agent therefore only averages until the *frontier test* passes. This test follows the citations, and
looks for a quorum of q agents whose opinions in one round have the same sign. The rule `averaging`
limits this wait. Set it to several times the number of rounds that a swarm without liars needs.

From epoch 2 on, the signature of a randomly drawn leader serves as a common *coin* that breaks
ties. Nodes enable the rule `early` by default, which tries a vote on the first opinions before any
round.

*Votes.* Locks and certificates are as in *sections*, but no agent proposes. After a commit, an
agent attests only that outcome, or the one of the highest later lock. In a new epoch, an agent
starts from the outcome that its commit binds it to. Without a commit, it starts from the locked
outcome if there is exactly one, and otherwise from its first opinion. A decision ends once messages
are timely, and q opinions settle on one outcome. `tmesh.consensus.finality.rules` has the proof.

*Measurements.* The *round model* is a faster simulation without time, messages or signatures. If no
agent is silent, it computes the same opinions, bit for bit. Campaigns select it with `model =
"rounds"`. `tmesh measure` has the unlisted commands `swarms`, `arena`, `exclusions`, `ties`,
`scale` and `reality`. `make schedules` and `make exploration` test the protocol.

*Limits*, besides those in docs/older/designs.md:

- Unless all agents hear each other, an agent that is on more lists has more influence. Liars of the
  kind `deaf` then need less false evidence to win.
- A leader can try many signatures for the coin, and so choose the winner of a tie.
- Among more than two outcomes, the winner need not have the greatest mean probability.
- With b fraction bits and over 2ᵇ/256 agents, a lone witness's narrow lead can count as a tie.
- The level `sampled` has no coin, sends more bytes, and often leaves out a restarted agent until
  the next epoch.
- On a moving mesh, agents draw links from all pairs, and drop those out of range. They cannot
  broadcast on a radio.
- A decision with a journal has at most about 1,500 agents, and a scenario 4,096 decisions.
- Nodes must all hear each other, and have no window, questions, provisional values or flags.
"""
