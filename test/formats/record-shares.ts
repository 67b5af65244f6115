/**
 * Records a share and a token for one name, as this checkout writes them:
 * `node test/formats/record-shares.ts test/fixtures/formats/shares-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { importer } from 'ipfs-unixfs-importer';
import { present } from '../../src/base/assert.ts';
import { plainWrite } from '../../src/pins/api.ts';
import { createTestAgent } from '../unit/http/test-agent.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const agent = createTestAgent();
const blocks = new Map<string, Uint8Array>();
agent.reads.block = async ({ cid }) => present(blocks.get(cid), 'a block');
const store = { put: async (cid: object, bytes: Uint8Array) => blocks.set(`${cid}`, bytes) };
const files = [{ path: 'a.txt', content: Buffer.from('shared') }];
const made = await Array.fromAsync(importer(files, store as never, { wrapWithDirectory: true }));
const root = `${present(made.at(-1), 'the folder').cid}`;
await agent.pinset.pins.change([{ action: 'pin', cid: root, fields: {} }], plainWrite);
const asked = { path: `${root}/a.txt`, ttlMs: 60_000, timeoutMs: 1000 };
const { share, secret } = await agent.pinset.shares.create(agent.access.owner, asked);
const { tokens, owner } = agent.access;
const { token } = await tokens.create(
  { scope: 'read', name: null, only: 'app', ttlMs: null },
  owner,
  1000,
);
const commands = agent.proposals.map(({ command }) => command);
const chunks = [...agent.bench.catalog.dump()].map((one) => Buffer.from(one).toString('base64'));
const { cid, createdAtMs } = share;
const recording = { root, cid, createdAtMs, secret, token, commands, chunks };
writeFileSync(join(target, 'shares.json'), `${JSON.stringify(recording, null, 1)}\n`);
