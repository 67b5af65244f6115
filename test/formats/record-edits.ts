/**
 * Records the entries of a run of edits, with a settled ticket and a fence, and the catalog's
 * digest after each: `node test/formats/record-edits.ts test/fixtures/formats/edits-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { queries } from '../../src/catalog/queries.ts';
import { planEntry } from '../../src/names/edit/entry.ts';
import type { Command } from '../../src/wire/command.ts';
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

function edit(n: number, ticket: string, leaseIndex = bench.log.index()): void {
  const cid = cidOf(n);
  const policy = { min: 2, max: 3, on: ['site=a'] };
  const sizes = { bytes: 100 * n, blocks: n };
  const state = {
    name: 'home',
    cid,
    ...sizes,
    policy,
    peers: ['peer-1'],
    term: 1,
    hasLoss: false,
    hasRemoval: false,
  };
  const rows = queries['edits.rows'](bench.db, { name: 'home', cid });
  const wallMs = rows.record?.versions[0].atMs ?? 0;
  const commands = planEntry(state, rows, { wallMs, isSearchEnabled: false, inUse: new Set() });
  const tickets = [{ id: ticket, since: 1, places: [n] }];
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
writeFileSync(join(target, 'edits.json'), `${JSON.stringify(steps, null, 1)}\n`);
