/** Private content with a marker word in its bytes, names, labels and keys. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { send } from '../e2e/requests.ts';

export const marker = 'zebracorn';

export interface Secrets {
  /** The stranger knows this name, its CID and a path in it, and none of its bytes. */
  readonly bait: { readonly name: string; readonly cid: string; readonly path: string };
  /** The texts that no stranger may see. */
  readonly texts: readonly string[];
  /** What the owner sees of all that a stranger may not change. */
  state(): Promise<string[]>;
}

export async function storeSecrets(cluster: Cluster, node: string): Promise<Secrets> {
  const { url, data } = cluster.node(node);
  const owner = { url, token: cluster.token(node) };
  async function cli(...words: string[]): Promise<Record<string, string>> {
    const env = { XDG_CACHE_HOME: cluster.dir };
    const ended = await runCommand(cluster.program, [...words, '--data', data, '--json'], { env });
    assert.equal(ended.exit, 0, `${words.join(' ')}: ${ended.out}${ended.err}`);
    return jsonOf(ended);
  }
  function folderOf(name: string): string {
    const folder = join(cluster.dir, 'secrets', name);
    mkdirSync(folder, { recursive: true });
    for (const file of ['a.txt', `${marker}.txt`])
      writeFileSync(join(folder, file), `a ${marker} in ${name}`);
    return folder;
  }

  const { cid = '' } = await cli('sync', folderOf('bait'), 'bait', '--wait');
  const named = await cli('sync', folderOf('named'), `${marker}-site`, '--wait');
  // `safe-to-stop` names a pin with a single copy.
  const alone = [
    '--min',
    '1',
    '--max',
    '1',
    '--on',
    node,
    '--label',
    `${marker}=${marker}`,
    '--wait',
  ];
  const pinned = await cli('add', folderOf(`${marker}-pin`), ...alone);
  await cli('share', `@${marker}-site`);
  await cli('api-token', 'create', '--name', marker, '--scope', 'read');
  const key = `/v1/index/knowledge_graph/${marker}`;
  assert.ok((await send(owner, `PUT ${key}`, { body: { marker } })).ok);

  const cids = [cid, `${named.cid}`, `${pinned.cid}`];
  const reads = [
    ...cids.map((one) => `/v1/content/${one}/a.txt`),
    ...['/v1/content/@bait/a.txt', '/v1/shares', '/v1/pause', '/v1/drains', '/v1/settings'],
  ];
  async function read(path: string): Promise<string> {
    const { status, text } = await send(owner, `GET ${path}`);
    return `${path}: ${status} ${text.replace(/"appliedIndex":\d+|"stale\w*":\w+/g, '')}`;
  }
  return {
    bait: { name: 'bait', cid, path: 'a.txt' },
    texts: [marker, ...cids.slice(1), owner.token],
    state: () => Promise.all(reads.map(read)),
  };
}
