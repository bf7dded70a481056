"""Spreads the choices of a plan evenly over the seeds of one scenario."""

from collections import Counter
from random import Random


class Turns:
    """Chooses so that N consecutive turns take each of N values once.

    With independent choices, the few seeds that a scenario gets in a short run would leave out many values.
    """

    def __init__(self, scenario, turn):
        self._scenario = scenario
        self._turn = turn
        self._choices = Counter()

    def choose(self, values):
        block, index = divmod(self._turn, len(values))
        self._choices[values] += 1
        # Each choice has its own order in each block, so that all combinations occur in a long run.
        order = Random(f"{self._scenario} {values} {self._choices[values]} {block}")
        return order.sample(values, len(values))[index]
