/**
 * Nodes with the real failure detector on a virtual clock: probes, help and gossiped records as
 * delayed messages, links that close when a process is killed, and loops that stand still: what
 * arrives meanwhile waits, and on waking timers run before what waits, as in Node.
 */
import { createPrng } from '#base/prng.ts';
import {
  createFailureDetector,
  type DetectorAction,
  type FailureDetector,
  type HealthMessage,
} from '#cluster/health/rules/failure-detector.ts';
import { flapsForMs } from '#cluster/health/rules/flaps.ts';
import type { ProbeResult } from '#cluster/health/rules/probes.ts';
import type { MemberState } from '#cluster/health/rules/watched-member.ts';
import { createVirtualClock, type VirtualClock } from './virtual-clock.ts';

export interface Change {
  readonly atMs: number;
  readonly by: string;
  readonly peer: string;
  readonly to: MemberState;
  readonly why: string;
}

interface VirtualNode {
  readonly name: string;
  readonly detector: FailureDetector;
  readonly links: Set<string>;
  readonly incarnation: number;
  beat: number;
  dead: boolean;
  stalledUntilMs: number;
  /** How long a turn of its loop takes; 0 unless it is short of CPU. */
  turnMs: number;
  readonly waiting: (() => void)[];
}

export interface VirtualCluster {
  readonly changes: readonly Change[];
  /** Health records said so far, by all together. */
  words(): number;
  /** Probes and requests for help so far, by all together. */
  questions(): number;
  /** Steps of all detectors so far. */
  steps(): number;
  nowMs(): number;
  runUntil(ms: number): void;
  /** The process ends: its links close at once. */
  kill(name: string): void;
  /** A killed process, or one that left, begins anew and is linked as before. */
  start(name: string): void;
  /** The machine loses its network: nothing arrives, no link is closed. */
  cut(name: string): void;
  heal(name: string): void;
  stall(name: string, forMs: number): void;
  /** From now on it is short of CPU: its timers are late, and what it receives waits in a queue. */
  starve(name: string, turnMs: number): void;
  leave(name: string): void;
  stateOf(by: string, peer: string): MemberState | null;
  doubtOf(name: string): number;
  /** A word of `from` has reached `by`. */
  hear(by: string, from: string, word: HealthMessage): void;
  /** Who keeps coming and going as `by` sees it. */
  flappersOf(by: string): string[];
}

export interface VirtualClusterOptions {
  readonly seed: number;
  readonly count: number;
  /** Pairs that keep a link; everybody with everybody if not given. */
  readonly linked?: (a: number, b: number) => boolean;
  /** Share of gossip messages that get lost. */
  readonly loss?: number;
  /** An unchanged record is said this often. */
  readonly repeatMs?: number;
  /**
   * Gossip between them, who have run for long: all have heard of each other, and each says its
   * word at another time. If not given, all begin at once and each word goes to everybody.
   */
  readonly gossip?: {
    readonly clock: VirtualClock;
    readonly names: readonly string[];
    /** Brings a word to the others, which then `hear` it; `again`: it is no news. */
    readonly say: (from: string, word: HealthMessage, again: boolean) => Promise<void>;
  };
}

/** Of all of them at first; as large as an agent's, which is the wall time of its start. */
export const incarnation = 1_700_000_000_000;
export const firstWord: HealthMessage = { incarnation, beat: 0, leaving: false, accused: [] };

const messageTurnsMax = 4;
/** An agent takes one record in each turn, and so does every node that relays it. */
const recordTurnsMax = 16;

export function createVirtualCluster(options: VirtualClusterOptions): VirtualCluster {
  const { gossip, repeatMs = 10_000 } = options;
  const prng = createPrng(options.seed);
  const { at, nowMs, runUntil } = gossip?.clock ?? createVirtualClock();
  const changes: Change[] = [];
  const cutOff = new Set<string>();
  let words = 0;
  let questions = 0;
  let steps = 0;
  const names = gossip?.names ?? Array.from({ length: options.count }, (_, i) => `n${i}`);
  const nodes = new Map<string, VirtualNode>();

  const delay = (): number => prng.range(1, 30);
  const queuedMs = ({ turnMs }: VirtualNode, turnsMax: number): number =>
    turnMs === 0 ? 0 : turnMs * prng.range(0, turnsMax);

  /** Runs at the receiver, or waits until its loop turns again. */
  const arrive = (node: VirtualNode, run: () => void): void => {
    if (node.dead) return;
    if (nowMs() < node.stalledUntilMs) node.waiting.push(run);
    else {
      run();
      step(node);
    }
  };
  const send = (from: string, to: VirtualNode, run: () => void, turns = messageTurnsMax): void =>
    at(nowMs() + delay() + queuedMs(to, turns), () => {
      if (!cutOff.has(from) && !cutOff.has(to.name)) arrive(to, run);
    });

  function say(node: VirtualNode, { leaving = false, again = false } = {}): void {
    node.beat += 1;
    words += 1;
    const accused = node.detector.accusations();
    const { incarnation, beat } = node;
    const word: HealthMessage = { incarnation, beat, leaving, accused };
    if (gossip !== undefined) at(nowMs(), () => gossip.say(node.name, word, again));
    else
      for (const other of nodes.values())
        if (other !== node && !prng.chance(options.loss ?? 0))
          send(
            node.name,
            other,
            () => other.detector.record(node.name, word, nowMs()),
            recordTurnsMax,
          );
  }

  function probe(from: VirtualNode, to: string, done: (reached: boolean) => void): void {
    const target = nodes.get(to);
    if (target === undefined || !from.links.has(to)) done(false);
    else send(from.name, target, () => send(to, from, () => done(true)));
  }

  function act(node: VirtualNode, action: DetectorAction): void {
    const tell = (result: ProbeResult): void => {
      node.detector.result(result, nowMs());
      at(nowMs(), () => arrive(node, () => undefined));
    };
    if (action.type === 'changed') changes.push({ atMs: nowMs(), by: node.name, ...action });
    else if (action.type === 'say') {
      node.beat = Math.max(node.beat, action.above);
      say(node);
    } else if (action.type === 'probe') {
      const { id, peer } = action;
      questions += 1;
      if (!node.links.has(peer)) tell({ type: 'no-link', id, peer });
      else probe(node, peer, (yes) => yes && tell({ type: 'answered', id, peer }));
    } else {
      const { id, helper, peer } = action;
      questions += 1;
      const other = nodes.get(helper);
      if (other === undefined || !node.links.has(helper)) return;
      const answer = (text: 'reached' | 'not-reached' | 'unknown'): void =>
        send(helper, node, () => tell({ type: 'helped', id, helper, answer: text }));
      send(node.name, other, () => {
        if (other.links.has(peer)) {
          let open = true;
          probe(other, peer, (yes) => {
            if (open && yes) answer('reached');
            open = false;
          });
          at(nowMs() + 400, () => {
            if (open && nowMs() >= other.stalledUntilMs) answer('not-reached');
            open = false;
          });
        } else answer(other.detector.knowsLink(peer) ? 'not-reached' : 'unknown');
      });
    }
  }

  function step(node: VirtualNode): void {
    if (node.dead || nowMs() < node.stalledUntilMs) return;
    steps += 1;
    for (const action of node.detector.step(nowMs())) act(node, action);
    const wakeMs = node.detector.nextWakeMs();
    at(wakeMs, () => {
      if (node.detector.nextWakeMs() <= nowMs()) step(node);
    });
  }

  function begin(name: string, incarnation: number): VirtualNode {
    const node: VirtualNode = {
      name,
      detector: createFailureDetector({
        self: name,
        own: () => ({ incarnation, beat: node.beat }),
        prng: prng.fork(),
        nowMs: nowMs(),
      }),
      links: new Set(),
      incarnation,
      beat: 0,
      dead: false,
      stalledUntilMs: 0,
      turnMs: 0,
      waiting: [],
    };
    nodes.set(name, node);
    return node;
  }

  function link(node: VirtualNode): void {
    const i = names.indexOf(node.name);
    node.detector.setMembers(names, nowMs());
    if (gossip !== undefined) for (const b of names) node.detector.record(b, firstWord, nowMs());
    names.forEach((b, j) => {
      if (i === j || !(options.linked?.(Math.min(i, j), Math.max(i, j)) ?? true)) return;
      if (nodes.get(b)?.dead) return;
      node.links.add(b);
      node.detector.link(b, true, nowMs());
    });
  }

  function run(node: VirtualNode): void {
    step(node);
    const repeat = (): void => {
      if (node.dead) return;
      if (nowMs() >= node.stalledUntilMs) say(node, { again: true });
      at(nowMs() + repeatMs, repeat);
    };
    at(nowMs() + prng.range(0, gossip === undefined ? 500 : repeatMs), repeat);
  }

  for (const name of names) begin(name, firstWord.incarnation);
  for (const node of nodes.values()) link(node);
  for (const node of nodes.values()) run(node);

  const need = (name: string): VirtualNode => {
    const node = nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  };

  function stall(name: string, forMs: number): void {
    const node = need(name);
    node.stalledUntilMs = nowMs() + forMs;
    at(node.stalledUntilMs, () => {
      if (node.dead || nowMs() < node.stalledUntilMs) return;
      step(node);
      for (const run of node.waiting.splice(0)) run();
      step(node);
    });
  }

  function starve(name: string, turnMs: number): void {
    const forMs = turnMs * prng.range(0.5, 1.5);
    need(name).turnMs = turnMs;
    stall(name, forMs);
    at(nowMs() + forMs + 1, () => starve(name, turnMs));
  }

  return {
    changes,
    words: () => words,
    questions: () => questions,
    steps: () => steps,
    nowMs,
    runUntil,
    kill: (name) => {
      need(name).dead = true;
      for (const other of nodes.values())
        if (other.links.delete(name))
          at(nowMs() + delay(), () =>
            arrive(other, () => other.detector.link(name, false, nowMs())),
          );
    },
    start: (name) => {
      const node = begin(name, need(name).incarnation + 1);
      link(node);
      for (const peer of node.links) {
        const other = need(peer);
        other.links.add(name);
        arrive(other, () => other.detector.link(name, true, nowMs()));
      }
      run(node);
    },
    cut: (name) => {
      cutOff.add(name);
    },
    heal: (name) => {
      cutOff.delete(name);
    },
    stall,
    starve,
    leave: (name) => {
      say(need(name), { leaving: true });
      need(name).dead = true;
    },
    stateOf: (by, peer) => need(by).detector.view(peer)?.state ?? null,
    doubtOf: (name) => need(name).detector.doubt(),
    hear: (by, from, word) => arrive(need(by), () => need(by).detector.record(from, word, nowMs())),
    flappersOf: (by) =>
      names.filter((peer) => {
        const view = need(by).detector.view(peer);
        return view !== null && flapsForMs(view.flaps, nowMs()) > 0;
      }),
  };
}
