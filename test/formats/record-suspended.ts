/**
 * Records a catalog after a restore has suspended one thing of each kind, as this checkout writes
 * it: `node test/formats/record-suspended.ts test/fixtures/formats/suspended-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { importer } from 'ipfs-unixfs-importer';
import { present } from '../../src/base/assert.ts';
import { settingsDefault, writeName } from '../../src/catalog/names.ts';
import { plainWrite } from '../../src/pins/api.ts';
import { createTestAgent } from '../unit/http/test-agent.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const agent = createTestAgent();
const { pinset, access, bench } = agent;
const blocks = new Map<string, Uint8Array>();
agent.reads.block = async ({ cid }) => present(blocks.get(cid), 'a block');
const store = { put: async (cid: object, bytes: Uint8Array) => blocks.set(`${cid}`, bytes) };
const files = [{ path: 'a.txt', content: Buffer.from('withdrawn') }];
const made = await Array.fromAsync(importer(files, store as never, { wrapWithDirectory: true }));
const cid = `${present(made.at(-1), 'the folder').cid}`;
await pinset.pins.change([{ action: 'pin', cid, fields: {} }], plainWrite);
await pinset.published.set(cid, { isPublic: true, timeoutMs: 1000 });
await pinset.shares.create(access.owner, { path: cid, ttlMs: 60_000, timeoutMs: 1000 });
const asked = { scope: 'write', name: 'app', only: null, ttlMs: null } as const;
const { token } = await access.tokens.create(asked, access.owner, 1000);
const settings = { ...settingsDefault, public: true, noIndex: true } as const;
for (const command of writeName('site', null, { versions: [{ cid }], settings }))
  bench.run(command);
bench.catalog.revive({ endsAtMsMin: 0, endsPause: true, suspends: true });
const chunks = [...bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
const recording = { cid, token, chunks };
writeFileSync(join(target, 'suspended.json'), `${JSON.stringify(recording, null, 1)}\n`);
