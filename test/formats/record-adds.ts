/**
 * Records an entry with several adds, and the catalog's digest after it, as this checkout writes
 * them: `node test/formats/record-adds.ts test/fixtures/formats/adds-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import type { Add } from '../../src/wire/adds-command.ts';
import { allocate, cidOf, createBench, pin, put } from '../unit/catalog/log-writer.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const add = (n: number, key: string, version = 0): Add => ({
  idempotency: { key, requestHash: '0'.repeat(64) },
  commands: [
    { ...pin(cidOf(n), 2, 3, version), keeps: [] },
    put(cidOf(n), { name: key }),
    allocate(cidOf(n), ['peer-1', 'peer-2'], 0),
  ],
});
const bench = createBench();
const adds = [add(1, 'new'), add(2, 'refused', 9), add(1, 'same pin'), add(1, 'new')];
const result = bench.run({ type: 'adds', adds });
const entry = Buffer.from(present(bench.entries.at(-1), 'the entry').data).toString('base64');
const recording = { entry, result, digest: bench.catalog.digest() };
writeFileSync(join(target, 'adds.json'), `${JSON.stringify(recording, null, 1)}\n`);
