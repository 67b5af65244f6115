/**
 * Runs the agent's failure detector on simulated machines, for directed scenarios. Each detector
 * sees its node's traffic, probes over its connections, and reports the peers that it considers
 * failed.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { createPrng } from '#base/prng.ts';
import {
  createFailureDetector,
  type DetectorAction,
  type FailureDetector,
} from '#cluster/health/rules/failure-detector.ts';
import type { ProbeResult } from '#cluster/health/rules/probes.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

export interface Blame {
  readonly by: PeerId;
  readonly peer: PeerId;
}

interface Watcher {
  readonly node: SimNode;
  readonly detector: FailureDetector;
  beat: number;
  /** The events that arrived while the process was frozen. */
  waiting: (() => void)[];
}

const requestBytes = 100;
const tickMs: Ms = 25;

/** Every verdict of `suspect` or `failed`, as it comes. */
export function createDetectors(world: World): readonly Blame[] {
  const { queue, network, nodes } = world;
  const blames: Blame[] = [];
  const watchers = new Map<PeerId, Watcher>();
  const nowMs = (node: SimNode): Ms => node.now().monoMs;
  const linked = (a: SimNode, b: SimNode): boolean => network.connected(a.number, b.number);

  /** Runs immediately, or as soon as the process resumes. */
  function arrive(watcher: Watcher, run: () => void): void {
    watcher.waiting.push(run);
    runStep(watcher);
  }

  function runStep(watcher: Watcher): void {
    const { node, detector } = watcher;
    if (node.state() !== 'running') return;
    const acts = (): void => {
      for (const action of detector.step(nowMs(node))) act(watcher, action);
    };
    // After a standstill timers come before what has waited.
    acts();
    for (const run of watcher.waiting.splice(0)) run();
    acts();
  }

  function runStepIfDue(watcher: Watcher): void {
    if (watcher.detector.nextWakeMs() <= nowMs(watcher.node)) runStep(watcher);
  }

  function tick(watcher: Watcher): void {
    queue.in(tickMs, () => tick(watcher));
    runStepIfDue(watcher);
  }

  /** A request that `to` answers once it runs. */
  function ask(from: Watcher, to: Watcher, answered: () => void): void {
    const travel = (a: Watcher, b: Watcher, run: () => void): void =>
      network.stream(a.node.number, b.node.number, requestBytes, (whole) => {
        if (whole) arrive(b, run);
      });
    travel(from, to, () => travel(to, from, answered));
  }

  function publish(watcher: Watcher): void {
    watcher.beat += 1;
    const accused = watcher.detector.accusations();
    const message = { incarnation: 1, beat: watcher.beat, leaving: false, accused };
    const { id } = watcher.node;
    for (const other of watchers.values())
      if (other !== watcher)
        queue.in(1, () =>
          arrive(other, () => other.detector.record(id, message, nowMs(other.node))),
        );
  }

  function act(watcher: Watcher, action: DetectorAction): void {
    const { node, detector } = watcher;
    if (action.type === 'say') {
      watcher.beat = Math.max(watcher.beat, action.above);
      publish(watcher);
      return;
    }
    const { peer } = action;
    if (action.type === 'changed') {
      if (action.to !== 'alive') blames.push({ by: node.id, peer });
      return;
    }
    const { id } = action;
    const report = (result: ProbeResult): void => detector.result(result, nowMs(node));
    const target = watchers.get(action.type === 'probe' ? peer : action.helper);
    if (target === undefined) return;
    if (action.type === 'probe') {
      if (linked(node, target.node))
        ask(watcher, target, () => report({ type: 'answered', id, peer }));
      else queue.in(0, () => arrive(watcher, () => report({ type: 'no-link', id, peer })));
      return;
    }
    const { helper } = action;
    ask(watcher, target, () => {
      const reached = world.node(peer)?.state() === 'running';
      report({ type: 'helped', id, helper, answer: reached ? 'reached' : 'not-reached' });
    });
  }

  for (const node of nodes) {
    const watcher: Watcher = {
      node,
      beat: 0,
      waiting: [],
      detector: createFailureDetector({
        self: node.id,
        own: () => ({ incarnation: 1, beat: watcher.beat }),
        prng: createPrng(node.number),
        nowMs: nowMs(node),
      }),
    };
    watchers.set(node.id, watcher);
    const peers = nodes.filter((other) => other !== node);
    watcher.detector.setMembers(
      nodes.map(({ id }) => id),
      nowMs(node),
    );
    for (const peer of peers) watcher.detector.link(peer.id, linked(node, peer), nowMs(node));
  }
  world.observer.listen((node, event) => {
    const watcher = watchers.get(node.id);
    if (watcher === undefined) return;
    runStepIfDue(watcher);
    const { detector } = watcher;
    if (event.type === 'message') detector.heard(event.from, nowMs(node));
    if (event.type === 'link' && event.change !== 'redial-failed')
      detector.link(event.peer, event.change === 'opened', nowMs(node));
  });
  for (const watcher of watchers.values()) {
    publish(watcher);
    tick(watcher);
  }
  return blames;
}
