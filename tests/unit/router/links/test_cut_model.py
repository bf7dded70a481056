"""Three replicas and a router of another domain reach the true state after random operations, cuts and restarts."""

from itertools import count
from random import Random

import pytest

from forebay.protocols.router.skal import ALARM_LINK_DOWN, ALARM_PROCESS_CRASHED
from support.common.environment import SCALE
from support.router.memory_links import Link
from unit.router.links.mesh import DOWN, FORGOTTEN, SUSPECT, FakeProcess, Mesh

REPLICAS = [0, 1, 2]
PAIRS = [(0, 1), (0, 2), (1, 2), (2, 3)]
GROUPS = ["g", "h"]
STEPS = 60
SEEDS_PER_TEST = 3


class Model:
    """Runs the operations, and records what is true. A restart may lose what only that router knew."""

    def __init__(self, seed, *, restarts):
        self.random = Random(seed)
        self.mesh = Mesh("xxxy", *PAIRS)
        self.watchers = [FakeProcess(node, f"watcher{index}") for index, node in enumerate(self.mesh.nodes)]
        self.running = []
        self.crashed = []
        """Processes that never return, and whose thread name is not used again."""
        self.alarms = set()
        self._numbers = count()
        self._operations = [self.start, self.start, self.end, self.fail_over, self.join, self.alarm, self.dismiss_alarm]
        self._operations += [self.cut, self.cut, self.connect, self.wait, self.transfer, self.transfer]
        self._operations += [self.restart] * restarts

    def run(self):
        for _ in range(STEPS):
            self.random.choice(self._operations)()
            self.mesh.advance(0.01)
            self.running = [each for each in self.running if each.has_thread]
        self.mesh.connect(*(pair for pair in self.random.sample(PAIRS, len(PAIRS)) if pair not in self.mesh.links))
        self.mesh.settle()

    def _replica(self):
        return self.mesh.nodes[self.random.choice(REPLICAS)]

    def _some_process(self):
        return self.random.sample(self.running, min(1, len(self.running)))

    def start(self):
        thread = self.random.choice([None, "contested"])
        self.running.append(FakeProcess(self._replica(), f"p{next(self._numbers)}", thread))

    def end(self):
        for process in self._some_process():
            if process.thread == process.name and self.random.random() < 0.5:
                process.crash()
                self.crashed.append(process.name)
                self.alarms.add((ALARM_PROCESS_CRASHED, f"{process.name}@x"))
            else:
                process.leave()

    def fail_over(self):
        for process in self._some_process():
            former = process.attachment
            process.attach(self._replica())
            self.mesh.advance(0.01)
            self.transfer()
            former.lost("no heartbeat")

    def join(self):
        for process in self._some_process():
            process.set_member(self.random.choice(GROUPS), self.random.random() < 0.7)

    def alarm(self):
        for process in self._some_process():
            key, is_on = ("water", f"{process.thread}@x"), self.random.random() < 0.6
            process.set_alarm("water", is_on)
            self.alarms = self.alarms | {key} if is_on else self.alarms - {key}

    def dismiss_alarm(self):
        board = self._replica().switch.alarms
        for alarm in [each for each in board.raised() if each.name == "water"][:1]:
            board.clear(alarm.name, alarm.origin)
            self.alarms.discard((alarm.name, alarm.origin))

    def cut(self):
        if link := self.mesh.links.pop(self.random.choice(PAIRS), None):
            if self.random.random() < 0.5:
                link.pump(lose=lambda _: True)
            link.cut()

    def connect(self):
        if (pair := self.random.choice(PAIRS)) not in self.mesh.links:
            self.mesh.links[pair] = Link(*(self.mesh.nodes[index] for index in pair))

    def transfer(self):
        for link in self.mesh.links.values():
            if self.random.random() < 0.5:
                link.pump()

    def wait(self):
        self.mesh.wait(self.random.choice([SUSPECT, DOWN, FORGOTTEN]))

    def restart(self):
        index = self.random.randrange(len(self.mesh.nodes))
        old = self.mesh.nodes[index]
        self.mesh.restart(index)
        for process in [*self.watchers, *self.running]:
            if process.node is old:
                process.attach(self.mesh.nodes[index])


def check_threads_groups_and_routes(model):
    nodes = model.mesh.nodes
    processes = [each for each in model.running + model.watchers[:3] if each.has_thread]
    assert not any(each.attachment.over for each in model.watchers)
    threads = sorted((each.thread, each.node.switch.settings.router) for each in processes)
    for node in nodes[:3]:
        switch = node.switch
        assert sorted((each.name, each.router) for each in switch.registry.entries.values()) == threads
        for group in GROUPS:
            members = [each for each in processes if group in each.groups]
            hops = {each.name if each.node is node else f"{each.node.switch.settings.router}@x" for each in members}
            assert {output_queue.name for output_queue in switch.groups.output_queues(group)} == hops
    assert [list(node.switch.routes) for node in nodes] == [["y"], ["y"], ["y"], ["x"]]


def check_alarms_agree(model):
    first, second, third, foreign = model.mesh.alarms
    assert first == second == third
    assert ALARM_LINK_DOWN not in dict(first + foreign)


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(8 * SCALE))
def test_routers_reach_the_true_state_after_cuts(batch):
    for seed in range(batch * SEEDS_PER_TEST, (batch + 1) * SEEDS_PER_TEST):
        model = Model(seed, restarts=False)
        model.run()
        check_threads_groups_and_routes(model)
        check_alarms_agree(model)
        assert {key for key in model.mesh.alarms[0] if key[0] in ("water", ALARM_PROCESS_CRASHED)} == model.alarms
        for watcher in model.watchers:
            assert set(model.crashed) <= set(watcher.crashes)


@pytest.mark.quick("0")
@pytest.mark.parametrize("batch", range(8 * SCALE))
def test_routers_agree_after_cuts_and_restarts(batch):
    for seed in range(batch * SEEDS_PER_TEST, (batch + 1) * SEEDS_PER_TEST):
        model = Model(seed, restarts=True)
        model.run()
        check_threads_groups_and_routes(model)
        check_alarms_agree(model)
        running = {f"{each.name}@x" for each in model.running if each.has_thread}
        assert not running & {origin for name, origin in model.mesh.alarms[0] if name == ALARM_PROCESS_CRASHED}
