/**
 * Records the entries of a run of edits, with a settled ticket, a fence and leaving holders, and
 * the catalog's digest after each:
 * `node test/formats/record-edits.ts test/fixtures/formats/edits-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { queries } from '../../src/catalog/queries.ts';
import { planEntry } from '../../src/names/edit/entry.ts';
import { firstAllocation } from '../../src/replication/plan/first-allocation.ts';
import type { Command, SimpleCommand } from '../../src/wire/command.ts';
import { cidOf, createBench } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const bench = createBench();
const steps: object[] = [];

function record(command: Command): void {
  const result = bench.run(command);
  const entry = Buffer.from(present(bench.entries.at(-1), 'the entry').data).toString('base64');
  steps.push({ entry, result, digest: bench.catalog.digest() });
}

const head = () => queries['edits.base'](bench.db, { name: 'home' }).pin;

function allocationOf(cid: string): SimpleCommand {
  const from = head()?.cid;
  if (from === undefined) return firstAllocation(cid, ['peer-1', 'peer-2', 'peer-3'], 1);
  const positions = { stored: ['peer-1'], close: ['peer-2'], failing: ['peer-3'], outside: [] };
  return { type: 'allocation.advance', from, cid, ...positions };
}

/** The change names a state that edits have passed. */
function retire(peer: string): void {
  const { allocation, positions } = present(head(), 'a state');
  const expectedVersion = present(positions?.head, 'its positions').version;
  const leaving = { peers: [peer], reason: 'moved' };
  record({
    ...firstAllocation(cidOf(1), allocation.peers, 2),
    name: 'home',
    expectedVersion,
    leaving,
  });
}

function edit(n: number, ticket: string | null, leaseIndex = bench.log.index()): void {
  const cid = cidOf(n);
  const policy = { min: 2, max: 3, on: ['site=a'] };
  const sizes = { bytes: 100 * n, blocks: n };
  const state = {
    name: 'home',
    cid,
    ...sizes,
    policy,
    allocation: allocationOf(cid),
    hasLoss: false,
    hasRemoval: false,
  };
  const rows = queries['edits.rows'](bench.db, { name: 'home', cid });
  const wallMs = rows.record?.versions[0].atMs ?? 0;
  const commands = planEntry(state, rows, { wallMs, isSearchEnabled: false, inUse: new Set() });
  const tickets = ticket === null ? [] : [{ id: ticket, since: 1, places: [n] }];
  const keys = [{ key: `key ${n}`, requestHash: '0'.repeat(64) }];
  const claim = { leaseIndex, cid, version: null, tickets, keys, tokens: ['0123456789ab'] };
  record({ type: 'batch', commands: [{ type: 'edit.claim', ...claim }, ...commands] });
}

edit(1, 'first');
edit(2, 'first');
record({ type: 'edit.settle', id: 'first', since: 1 });
edit(3, 'first');
record({ type: 'edit.fence', leases: 4, tickets: 0 });
edit(4, 'second', 3);
edit(5, 'second');
record({ type: 'edit.fence', leases: 0, tickets: 2 });
edit(6, 'second');
record({ type: 'edit.settle', id: 'second', since: 1 });
retire('peer-2');
edit(7, null);
retire('peer-1');
edit(8, null);
writeFileSync(join(target, 'edits.json'), `${JSON.stringify(steps, null, 1)}\n`);
