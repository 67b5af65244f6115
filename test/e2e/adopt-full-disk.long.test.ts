/** `adopt ipfs-cluster` on an agent whose disk fills up. A server lists pins as a peer does. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, onTestFinished, test } from 'vitest';
import { needs } from '../machine.ts';
import { createCluster, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { fill, makeRoom, pathInside } from './small-disk.ts';

const count = 1000;

async function servePins(): Promise<number> {
  const lines = Array.from({ length: count }, (_, n) => {
    const cid = CID.createV1(0x55, identity.digest(Buffer.from(`file ${n}`)));
    const factors = { replication_factor_min: 1, replication_factor_max: 1 };
    return `${JSON.stringify({ cid: `${cid}`, name: '', ...factors, allocations: ['theirs'] })}\n`;
  });
  const server = createServer(({ url }, response) =>
    response.end(url === '/peers' ? '{"id":"theirs","ipfs":{"id":"kubo"}}\n' : lines.join('')),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test('the error names the disk, and with room again the command continues', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const cluster = await createCluster({ names: ['master-1'], diskMegabytes: 320 });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const { url, data, pid } = cluster.node('master-1');
  const folder = pathInside(pid() ?? 0, data);
  const env = { BELLWETHER_URL: url, BELLWETHER_TOKEN: cluster.token('master-1') };
  const words = ['adopt', 'ipfs-cluster', `127.0.0.1:${await servePins()}`, '--json'];

  fill(folder, 100_000);
  const failed = await runCommand(cluster.program, words, { env });
  expect(failed.exit).not.toBe(0);
  expect(failed.err).toMatch(/master-1 cannot write to its data folder.*Repeat the command/s);

  makeRoom(folder);
  const acts = async () => (await cluster.status('master-1'))?.election.acting || null;
  await until('the agent has restarted', acts, { deadlineMs: 90_000 });
  const again = await runCommand(cluster.program, words, { env });
  expect(again.exit, again.err).toBe(0);
  const result = JSON.parse(again.out);
  expect(result.new + result.same).toBe(count);
});
