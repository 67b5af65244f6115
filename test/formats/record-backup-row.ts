/**
 * Records the last backup and its target's condition, as this checkout writes them:
 * `node test/formats/record-backup-row.ts test/fixtures/formats/backup-row-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { openBackupRecords } from './backup-records.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const { catalog, records } = openBackupRecords();
await records.record({ snapshot: 'last', targetId: 'disk', tookMs: 5, only: null }, 1000);
await records.setCondition('disk', { damage: 'a pack is lost', shortage: '1 GB is free' }, 1000);
await records.setCondition('disk', { pathId: '0123456789abcdef' }, 1000);
const chunks = [...catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
writeFileSync(join(target, 'backup-row.json'), `${JSON.stringify({ chunks }, null, 1)}\n`);
