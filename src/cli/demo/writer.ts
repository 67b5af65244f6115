/**
 * Writes index entries continuously through one node and records each acknowledgement. An audit
 * then checks that every node has each acknowledged write exactly once.
 */

import { setTimeout as wait } from 'node:timers/promises';
import { AgentError } from '#base/error.ts';
import { apiPages } from '../client/pages.ts';
import { ExitError } from '../exit-code.ts';
import type { LocalNode } from './local-cluster.ts';

const indexType = 'knowledge_graph';
/** Writers that each wait for one answer before the next write. */
const lanes = 2;
const retryMs = 5;
/** Slow enough not to distort the measurement: each write costs a millisecond or two. */
const probeEveryMs = 20;
const probesMax = 64;
const pageSize = 1000;
const writeTimeoutMs = 5000;

/** Refusals after which the same write, under the same key, is tried again. */
const passing = new Set([
  'not-leader',
  'no-quorum',
  'overloaded',
  'outcome-unknown',
  'timeout',
  'unavailable',
  'session-expired',
]);

export interface Audit {
  readonly lost: number;
  readonly doubled: number;
}

export interface Writer {
  start(): void;
  /** Ends after the writes under way. */
  stop(): Promise<void>;
  acknowledged(): number;
  /** Starts more writes from now on until one of them is acknowledged; answers when that was. */
  firstAckFromNow(): Promise<number>;
  /** The longest time without an acknowledgement between two instants. */
  longestGapMs(fromMs: number, toMs: number): number;
  /** Checks every acknowledged write against a node's own replica. */
  audit(node: LocalNode): Promise<Audit>;
}

export function createWriter(node: LocalNode, run: string): Writer {
  /** The acknowledged version of each write, by its number. */
  const acknowledged = new Map<number, number | null>();
  const ackMs: number[] = [];
  let next = 1;
  let running = false;
  const working = new Set<Promise<unknown>>();

  async function write(): Promise<void> {
    const n = next++;
    const key = `${run}-${n}`;
    const entry = { type: indexType, key, timeoutMs: writeTimeoutMs, body: { n } } as const;
    for (;;) {
      try {
        const options = { idempotencyKey: key, retryMs: 0 };
        const { version } = await node.client().putIndexEntry(entry, options);
        acknowledged.set(n, version);
        ackMs.push(performance.now());
        return;
      } catch (thrown) {
        if (!(thrown instanceof AgentError) || !passing.has(thrown.code)) throw thrown;
        if (!running) return;
        await wait(retryMs);
      }
    }
  }

  async function lane(): Promise<void> {
    while (running) await write();
  }

  function begin(work: Promise<unknown>): void {
    working.add(work);
    // `stop` awaits the same promise and reports a failure.
    const forget = (): void => void working.delete(work);
    work.then(forget, () => undefined);
  }

  async function entriesOn(at: LocalNode) {
    const found = new Map<string, number[]>();
    const query = { type: indexType, prefix: `${run}-`, limit: pageSize } as const;
    for await (const page of apiPages((after) => at.client().listIndexEntries({ ...query, after })))
      for (const { key, version } of page.entries)
        found.set(key, [...(found.get(key) ?? []), version]);
    return found;
  }

  return {
    start() {
      running = true;
      for (let i = 0; i < lanes; i++) begin(lane());
    },
    async stop() {
      running = false;
      await Promise.all(working);
    },
    acknowledged: () => acknowledged.size,
    async firstAckFromNow() {
      const startedMs = performance.now();
      let firstMs: number | null = null;
      for (let i = 0; firstMs === null; i++) {
        if (i < probesMax)
          begin(
            write().then(() => {
              firstMs ??= performance.now();
            }),
          );
        await wait(probeEveryMs);
        if (performance.now() - startedMs > 30_000)
          throw new ExitError('failure', 'no write was acknowledged for 30 s');
      }
      return firstMs;
    },
    longestGapMs(fromMs, toMs) {
      const inside = ackMs.filter((ms) => ms >= fromMs && ms <= toMs);
      const points = [fromMs, ...inside, toMs];
      return Math.max(...points.slice(1).map((ms, i) => ms - (points[i] ?? ms)));
    },
    async audit(at) {
      const found = await entriesOn(at);
      let lost = 0;
      let doubled = 0;
      for (const [n, version] of acknowledged) {
        const versions = found.get(`${run}-${n}`);
        if (versions === undefined) lost += 1;
        // A write that was applied twice has a later version than was acknowledged.
        else if (versions.length > 1 || versions[0] !== version) doubled += 1;
      }
      return { lost, doubled };
    },
  };
}
