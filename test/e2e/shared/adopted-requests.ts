/** A pinning request that came from ipfs-cluster removes its pin, but none that was made here. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, onTestFinished, test } from 'vitest';
import { createClient } from '#api/client/index.ts';
import { runCommand } from '../command.ts';
import { cluster } from './cluster.ts';

/** Its block is inside its CID, so no peer has to have it. */
const cidOf = (text: string): string => `${CID.createV1(0x55, identity.digest(Buffer.from(text)))}`;

/** Answers as a peer whose kubo no node uses. */
async function servePins(cids: readonly string[]): Promise<string> {
  const factors = { replication_factor_min: 1, replication_factor_max: 1 };
  const fields = { name: '', type: 'pin', shard_size: 0, allocations: ['theirs'], ...factors };
  const pins = cids.map((cid) => `${JSON.stringify({ cid, ...fields })}\n`).join('');
  const server = createServer(({ url }, response) =>
    response.end(url === '/peers' ? '{"id":"theirs","ipfs":{"id":"kubo"}}\n' : pins),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('removing the requests leaves the pin that a user made here', async () => {
  const { url } = cluster.node('master-1');
  const token = cluster.token('master-1');
  const client = createClient({ urls: url, token });
  onTestFinished(() => client.close());
  const env = { BELLWETHER_URL: url, BELLWETHER_TOKEN: token };
  const run = (...words: string[]) => runCommand(cluster.program, words, { env });
  const theirs = cidOf('theirs');
  const ours = cidOf('ours');
  await client.putPin({ cid: ours, body: { min: 1, max: 1 } });

  const peer = await servePins([theirs, ours]);
  expect(await run('adopt', 'ipfs-cluster', peer)).toMatchObject({ exit: 0 });
  const finish = () => run('adopt', 'ipfs-cluster', '--finish');
  await expect.poll(finish, { timeout: 60_000, interval: 500 }).toMatchObject({ exit: 0 });
  for (const requestid of [theirs, ours]) await client.deletePinRequest({ requestid });
  const pinned = (await client.listPins()).pins.map(({ cid }) => cid);
  expect(pinned).toContain(ours);
  expect(pinned).not.toContain(theirs);
});
