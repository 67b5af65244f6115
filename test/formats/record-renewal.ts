/**
 * Records a Lotus repository in the middle of a renewal, as this checkout leaves it:
 * `node test/formats/record-renewal.ts test/fixtures/formats/renewal-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { beginReplacing, prepareStore } from '../../src/daemons/lotus/chain-store.ts';

const repo = present(process.argv[2], 'the folder of the recording');
mkdirSync(repo); // a recording is never replaced

function writeStore(text: string): void {
  for (const folder of ['datastore/chain', 'datastore/metadata']) {
    mkdirSync(join(repo, folder), { recursive: true });
    writeFileSync(join(repo, folder, 'MANIFEST'), text);
  }
}

writeStore('old');
const source = '/srv/snapshots/latest.car.zst';
const startedAt = new Date(0).toISOString();
await beginReplacing(repo, { startedAt, source, snapshot: source, height: 7, discardsOld: false });
await prepareStore(repo);
writeStore('new');
