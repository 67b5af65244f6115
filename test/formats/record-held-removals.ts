/**
 * Records the rows of pins that ipfs-cluster has lost or unpinned, as this checkout writes them:
 * `node test/formats/record-held-removals.ts test/fixtures/formats/held-removals-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { cidOf, createSharedFleet } from '../unit/fleet/federation/shared-fleet.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const fleet = createSharedFleet({ isExternal: true });
const cids = { unpinned: cidOf(0), missing: cidOf(1), changed: cidOf(2) };
for (const cid of Object.values(cids)) fleet.add(cid);
await fleet.settle();
fleet.world.refusal = 'needs-confirmation';
fleet.services[0].unpin(cids.unpinned);
await fleet.settle();
fleet.services[0].unpin(cids.missing);
fleet.services[0].kill(0);
await fleet.settle();
fleet.add(cids.changed);
const chunks = [...fleet.bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
writeFileSync(join(target, 'rows.json'), `${JSON.stringify({ cids, chunks }, null, 1)}\n`);
