"""Runs a baseline protocol in synchronous rounds, without delays or losses."""

import numpy as np

from tmesh_lab.protocols.game import NONE, Game
from tmesh_lab.protocols.protocol import ANSWER, QUESTION, RELAYED, Ending, PollAnswers, Protocol


def play(kind: type[Protocol], game: Game) -> Ending:
    """Simulate one run of the baseline consensus protocol `kind`, in synchronous rounds.

    `game` describes the agents, their links and the attack. Returns each agent's decision and the
    run's costs. Raises `InvalidInput` if the protocol does not support that setup.
    """
    run, asked, answered, signed, relayed, step = kind(game), 0, 0, 0, 0, 0
    while step < game.most and not run.ended:
        agents = np.nonzero(~run.stopped)[0]
        peers = run.ask(agents, step)
        truth = np.append(run.words, np.nan)[peers]  # NaN for `NONE`, which is −1
        answers = run.told(agents, peers, truth, step)
        others = peers != agents[:, None]
        sent = others & ~np.isnan(answers)
        given = np.bincount(peers[sent], minlength=game.agents)  # answers of each agent
        asked += 0 if run.lockstep else int(np.count_nonzero(others & (peers != NONE)))
        answered += int(given.sum())
        signed += int(np.count_nonzero(given[~game.byzantine]))  # one word for everybody
        lies = np.flatnonzero(sent & game.byzantine[peers])
        liars, words = peers.take(lies), answers.take(lies)
        while len(words):  # Byzantine agents use few different words
            same = words == words[0]
            signed += int(np.count_nonzero(np.bincount(liars[same])))
            liars, words = liars[~same], words[~same]
        relayed += int(given @ run.relayed)
        run.hear(PollAnswers(agents, peers, answers, step))
        step += 1
    return Ending(
        outcomes=np.where(game.byzantine, NONE, run.decided),
        steps=step,
        depth=step if run.lockstep else 2 * step,
        messages=answered + asked,
        bytes=ANSWER * answered + QUESTION * asked + RELAYED * relayed,
        signed=signed,
        checked=answered + relayed,
    )
