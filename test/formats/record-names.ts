/**
 * Records the catalog commands of names, their holds, keys and edits, and a public pin, as this
 * checkout writes them: `node test/formats/record-names.ts test/fixtures/formats/names-N`.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { pinPut } from '../../src/catalog/pin-request.ts';
import { markPublic } from '../../src/catalog/public.ts';
import { queries } from '../../src/catalog/queries.ts';
import type { NameDeps } from '../../src/names/api.ts';
import { type Move, moveName, readName } from '../../src/names/changes.ts';
import { renewRecord } from '../../src/names/ipns/keys.ts';
import { moveByEdit } from '../../src/names/legacy/edit-move.ts';
import { createVault, vaultRow } from '../../src/node/trust/ca/vault.ts';
import { generateAuthority } from '../../src/node/trust/signatures.ts';
import type { Command } from '../../src/wire/command.ts';
import { temporaryName } from '../../src/wire/pin-kind.ts';
import { createBench } from '../unit/catalog/log-writer.ts';
import { allFeatures } from '../unit/features.ts';
import { editedCids, recordedCids } from './recorded-names.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const bench = createBench();
const commands: Command[] = [];
const authority = await generateAuthority();

async function propose(command: Command) {
  commands.push(command);
  return bench.run(command);
}

const vault = createVault({
  authority: () => authority,
  catchUp: async () => undefined,
  read: async () => queries['index.get'](bench.db, vaultRow),
  propose,
});
const query: NameDeps['query'] = async (name, args) => ({
  value: queries[name](bench.db, args),
  appliedIndex: bench.log.index(),
  staleMs: 0,
});
const search = { isEnabled: false };
const agent = {
  query,
  propose,
  copiesDefault: { min: 2, max: 3 },
  freshness: () => ({ appliedIndex: bench.log.index() }),
  status: async () => ({ members: [] }),
  features: allFeatures,
  search: () => search,
  clusterWallMs: () => 0,
  identity: () => ({ vault }),
} as unknown as NameDeps;

const changeOf = (name: string) => ({ name, expectedVersion: null, timeoutMs: 1000 });
const move = (name: string, cid: string, more: Partial<Move> = {}) =>
  moveName(agent, { ...changeOf(name), ...more }, { cid });
const { first, second, own } = recordedCids;
await propose(pinPut(own, { name: 'own' }));
await propose(markPublic(present(queries['pins.get'](bench.db, { cid: own }), 'the pin')));
await move('site', first, { settings: { public: true, previousFilesMs: 60_000, listing: false } });
await move('site', second, {
  settings: { keep: 1, domain: ['example.org', 'www.example.org'] },
  keyed: { request: 'request', key: 'key' },
});
await renewRecord(agent, changeOf('site'));
await move('theirs', own, {
  follow: () => ({ source: '/ipns/example.net', seen: [], error: null }),
});
const write = (file: string, value: object): void =>
  writeFileSync(join(target, file), `${JSON.stringify(value, null, 1)}\n`);
write('names.json', { authority, commands: commands.splice(0) });

// One run of edits, which follows those commands. The third edit removes something.
search.isEnabled = true;
const draft = changeOf('draft');
const policy = { min: 2, max: 3 };
for (const [at, cid] of editedCids.entries()) {
  await propose(pinPut(cid, { ...policy, name: temporaryName, expiresAtMs: 86_400_000 }));
  const base = await readName(agent, draft);
  await moveByEdit(agent, draft, { cid, base, policy, hasLoss: at === 2 });
}
const newest = present(editedCids.at(-1), 'the last edit');
await move('draft', newest, { settings: { published: { cid: newest, path: `/ipfs/${newest}` } } });
write('edits.json', { commands });
