/** What released versions said and wrote, as `test/fixtures/formats` has it, by its decoder. */
import { globSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readSnapshot } from '#cluster/log/snapshot-file.ts';

const folder = join(import.meta.dirname, '../../fixtures/formats');

const messages: Readonly<Record<string, string>> = {
  message: 'decodeMessage',
  hello: 'helloSchema',
  report: 'reportSchema',
  order: 'orderSchema',
  call: 'decodeCall',
  gossip: 'memberGossipSchema',
  record: 'decodeSignedRecord',
};

/** The decoder makes the sum over a file anew. */
const withoutSum = (bytes: Buffer): Buffer => bytes.subarray(0, -32);

const firstIn = (path: string): Buffer => readFileSync(join(path, readdirSync(path)[0] ?? ''));

/** Of one version. */
const files: Readonly<Record<string, (version: string) => Uint8Array>> = {
  loadIdentity: (version) => readFileSync(join(version, 'data/identity.key')),
  readNodeFile: (version) => readFileSync(join(version, 'data/node.json')),
  readSegment: (version) => readFileSync(join(version, 'data/log/segment-0000000001.log')),
  readEvent: (version) =>
    Buffer.from(firstIn(join(version, 'data/events')).toString('utf8').split('\n')[0] ?? ''),
  readBackup: (version) => withoutSum(readFileSync(join(version, 'cluster.backup'))),
  readSnapshot: (version) => withoutSum(readFileSync(join(version, 'catalog.snapshot'))),
  restoreCatalog: (version) =>
    readSnapshot(join(version, 'catalog.snapshot'), (_, chunks) => Buffer.concat([...chunks])),
};

interface Message {
  readonly decoder: string;
  readonly hex: string;
}

/** What a real Forest answered. */
function forestAnswers(): Uint8Array[] {
  const path = join(folder, '../lotus/forest-rpc.json');
  const calls = JSON.parse(readFileSync(path, 'utf8')) as { readonly answer: unknown }[];
  return calls.map(({ answer }) => Buffer.from(JSON.stringify(answer)));
}

/** Each of them is valid. */
export function recordedFor(name: string): Uint8Array[] {
  if (name === 'lotusStock') return forestAnswers();
  return globSync('[0-9]*', { cwd: folder })
    .sort()
    .flatMap((version) => {
      const path = join(folder, version);
      const read = files[name];
      if (read !== undefined) return [read(path)];
      const said = JSON.parse(readFileSync(join(path, 'messages.json'), 'utf8')) as Message[];
      return said
        .filter(({ decoder }) => messages[decoder] === name)
        .map(({ hex }) => Buffer.from(hex, 'hex'));
    });
}
