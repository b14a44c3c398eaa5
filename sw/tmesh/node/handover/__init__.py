"""Changes of members: choosing the successors, and handing them the decided values.

1. Each old member stops voting. It signs a *seal* for the swarm, and one for each of its teams. A
   seal holds the certificates, and the highest lock of each unfinished slot. Of a ledger, it holds
   only the highest certificate.
2. Each new member stores the seals of a quorum before it votes. It behaves as if it had committed
   to each slot's highest lock. Locks rank first by the generation of members, and then by epoch.
   It also applies its ledgers' blocks, up to the highest certificate in those seals.
3. The new member signs a *receipt*. A departing node exits once it has all receipts, or 30 s after
   it has n − f from the swarm and from each team.
"""
