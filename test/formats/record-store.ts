/**
 * Records the embedded store as this checkout writes it, as a killed process leaves it:
 * `node test/formats/record-store.ts test/fixtures/formats/store-N`.
 */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { createEnginePlace, type Open } from '../unit/content/engine-fixture.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const place = await createEnginePlace();
const files: { cid: string; sha256: string }[] = [];

async function add({ engine }: Open, lengths: readonly number[]): Promise<void> {
  for (const length of lengths) {
    const bytes = Buffer.alloc(length, `file ${files.length} `);
    const content = ReadableStream.from([bytes]);
    const { cid } = await engine.add(ReadableStream.from([{ path: 'f', content }]), () => null);
    files.push({ cid, sha256: hash('sha256', bytes) });
  }
}

// Small files from before the first row, rows in the SQLite file, and rows that are only in its
// log.
const first = await place.openHere('content', { format: 2 });
await add(first, [100, 5000]);
await first.stop();
const second = await place.open('content'); // its thread ends the block lists
await add(second, [0, 1000, 16_384, 16_385, 1_100_000]);
await second.engine.collectGarbage();
await second.stop();
const third = await place.openHere('content');
await add(third, [200, 9000, 2_200_000]);
const archive = join(target, 'content.tar.gz');
execFileSync('tar', ['-C', third.dir, '--numeric-owner', '--sort=name', '-czf', archive, '.']);
writeFileSync(join(target, 'files.json'), `${JSON.stringify(files, null, 1)}\n`);
await place.close();
