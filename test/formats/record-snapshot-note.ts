/**
 * Records a Lotus repository in the middle of a renewal's download, as this checkout leaves it:
 * `node test/formats/record-snapshot-note.ts test/fixtures/formats/snapshot-note-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { present } from '../../src/base/assert.ts';
import { downloadPath, writeSnapshotNote } from '../../src/fleet/filecoin/kept-snapshot.ts';
import { createWorld, planOf } from '../unit/fleet/filecoin/fetch-model.ts';

const repo = present(process.argv[2], 'the folder of the recording');
mkdirSync(repo); // a recording is never replaced

const plan = planOf({ startedAt: new Date(0).toISOString() });
const world = Object.assign(createWorld(), { connectionBytes: 30 });
world.onAction = () => Object.assign(world, { isCancelled: world.download !== '' });
world.run(plan);
writeFileSync(downloadPath(repo), world.download);
await writeSnapshotNote(repo, { plan, copy: world.copy });
