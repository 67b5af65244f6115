/** When a pin is tried, tried again and given up, whatever happens meanwhile. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encode } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createPinRunner, type PinRunnerDeps } from '#content/copies/pin-runner.ts';
import type { VerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { cidText, dagPbCode, parseCid } from '#content/ipld/cid-text.ts';
import type { BlockStore } from '#content/stores/block-store.ts';
import { type ContentDb, openContentDb } from '#content/stores/content-db.ts';
import type { BlockExchange } from '#content/transfer/block-exchange.ts';
import { nobodysCid } from '../../../conformance/content.ts';
import { until } from '../../cluster/mesh/cluster.ts';
import { tablesOf } from '../stored-pins.ts';

let dir: string;
let db: ContentDb;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-pins-'));
  db = openContentDb(dir);
});
afterEach(() => {
  vi.useRealTimers();
  db.close();
  rmSync(dir, { recursive: true });
});

/** A runner on a table of its own and an empty store. */
function openRunner(exchange: Partial<BlockExchange>, deps: Partial<PinRunnerDeps>) {
  return createPinRunner(
    {
      ...tablesOf(db),
      store: { has: () => false, adopt: () => false, bytesOf: () => null } as unknown as BlockStore,
      verifiedBlocks: {} as VerifiedBlocks,
      exchange: exchange as BlockExchange,
      pushed: { takeSmallFile: () => null, adopt: () => false, bytes: () => 0 },
      smallPins: { underWay: () => undefined },
      wallMs: Date.now,
      random: () => 0.5,
      onChange: () => undefined,
      discard: async () => undefined,
      ...deps,
    },
    { stallMs: 60_000, backoffMsMax: 300_000 },
  );
}

test('a clock that is set back by hours does not put off the next try', async () => {
  let wallMs = Date.parse('2026-01-01T12:00:00Z');
  let lookups = 0;
  const attempts: number[] = [];
  const lookup = () => {
    lookups += 1;
    return Promise.reject(new AgentError('unavailable', 'nobody has it'));
  };
  const runner = openRunner(
    { lookup },
    { wallMs: () => wallMs, onChange: (status) => attempts.push(status.attempts) },
  );
  runner.pin([nobodysCid(1)]);
  await until(() => attempts.includes(1));
  wallMs -= 5 * 3_600_000;
  runner.kick();
  await until(() => attempts.includes(2), 10_000);
  expect(lookups).toBe(2);
  await runner.stop();
});

test('a pin that waits for its turn to be fetched is given up at once', async () => {
  const fetching: string[] = [];
  const runner = openRunner(
    {
      lookup: async () => ({ peers: new Set() }),
      fetch: (_session, _cid, { signal }) =>
        new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    },
    { onChange: ({ cid, state }) => state === 'fetching' && fetching.push(cid) },
  );
  const cids = Array.from({ length: 66 }, (_, i) => nobodysCid(i));
  runner.pin(cids);
  await until(() => fetching.length === 64);
  const [waiting = ''] = cids.filter((cid) => !fetching.includes(cid));
  let changed = false;
  await runner.exclusively(waiting, async () => {
    changed = true;
  });
  expect([changed, fetching.length]).toEqual([true, 64]);
  await runner.stop();
});

test.each([
  [8, 6],
  [600, 598],
])('%i large DAGs wait for each other and hold up no small one', async (count, waiting) => {
  const roots = new Map<string, Uint8Array>();
  for (let i = 0; i < count; i++) {
    const links = [{ Hash: parseCid(nobodysCid(i), 'leaf'), Name: '', Tsize: 2 ** 31 }];
    const bytes = encode({ Data: new Uint8Array([8, 2]), Links: links });
    roots.set(cidText(CID.createV1(dagPbCode, await sha256.digest(bytes))), bytes);
  }
  const small = nobodysCid(1000);
  const begun = new Set<string>();
  const states = new Map<string, string>();
  const store = {
    has: () => false,
    adopt: () => false,
    bytesOf: () => null,
    holdNodes: () => undefined,
    ensureSpace: () => undefined,
    flush: async () => undefined,
  };
  const runner = openRunner(
    {
      lookup: async () => ({ peers: new Set() }),
      fetch: (_session, cid, { signal }) => {
        const root = roots.get(cidText(cid));
        if (root !== undefined) return Promise.resolve(root);
        begun.add(cidText(cid));
        return new Promise((_, reject) =>
          signal.addEventListener('abort', () => reject(signal.reason)),
        );
      },
    },
    {
      store: store as unknown as BlockStore,
      verifiedBlocks: { put: async () => undefined } as unknown as VerifiedBlocks,
      onChange: ({ cid, state }) => states.set(cid, state),
    },
  );
  runner.pin([...roots.keys()]);
  const large = (state: string) => [...roots.keys()].filter((cid) => states.get(cid) === state);
  await until(() => begun.size === 2);
  runner.pin([small]);
  await until(() => begun.has(small) && large('queued').length === waiting);
  expect(large('fetching')).toHaveLength(2);
  expect(begun.size).toBe(3);
  await runner.stop();
});

test('a pin whose failure the full disk does not take is tried again', async () => {
  const states: string[] = [];
  const runner = openRunner(
    {
      lookup: async () => ({ peers: new Set() }),
      fetch: () => Promise.reject(new AgentError('disk-full', 'no room')),
    },
    {
      onChange: ({ state }) => states.push(state),
      discard: () => Promise.reject(new Error('database or disk is full')),
    },
  );
  runner.pin([nobodysCid(1)]);
  await until(() => states.length >= 5, 10_000);
  await runner.stop();
  expect(states.slice(0, 5)).toEqual(['queued', 'fetching', 'failed', 'fetching', 'failed']);
});

test('while the full disk takes no note at all, less and less is tried', async () => {
  vi.useFakeTimers();
  const { table } = tablesOf(db);
  let isFull = true;
  const update: typeof table.update = (id, change) => {
    if (isFull) throw new Error('database or disk is full');
    table.update(id, change);
  };
  let lookups = 0;
  const lookup = async () => {
    lookups += 1;
    throw new AgentError('unavailable', 'nobody has it');
  };
  const runner = openRunner({ lookup }, { table: { ...table, update } });
  runner.pin([nobodysCid(1)]);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(lookups).toBe(7); // after 0, 0.6, 1.8, 4.2, 9, 18.6 and 37.8 s
  runner.pin([nobodysCid(2)]);
  await vi.advanceTimersByTimeAsync(1000);
  expect(lookups).toBe(7);
  isFull = false;
  await vi.advanceTimersByTimeAsync(30_000);
  expect(table.page(null, 2)).toMatchObject([{ state: 'unavailable' }, { state: 'unavailable' }]);
  await runner.stop();
});

test('of many pins that stay unavailable, only the first failure is reported', async () => {
  let wallMs = 0;
  let lookups = 0;
  const reported: number[] = [];
  const lookup = () => {
    lookups += 1;
    return Promise.reject(new AgentError('unavailable', 'nobody has it'));
  };
  const runner = openRunner(
    { lookup },
    { wallMs: () => wallMs, onChange: ({ attempts }) => reported.push(attempts) },
  );
  runner.pin(Array.from({ length: 100 }, (_, i) => nobodysCid(i)));
  await until(() => reported.length === 200);
  wallMs += 1000;
  runner.kick();
  await until(() => lookups === 200);
  await runner.stop();
  expect(reported.filter((attempts) => attempts > 0)).toEqual(Array(100).fill(1));
});
