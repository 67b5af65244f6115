/** A pin from a provider on a slow link, whose first holder freezes midway. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../e2e/cluster.ts';
import { send } from '../e2e/requests.ts';
import { startFetchers } from './fetching.ts';
import { startDht, startKubo } from './kubos.ts';

/** A block of 1 MiB then takes 35 s. */
const bytesPerMs = 30;

async function* slowly(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of source) {
    await sleep(chunk.length / bytesPerMs);
    yield chunk;
  }
}

/** Returns another multiaddr of the peer, on which it sends slowly. */
async function throttled(address: string): Promise<string> {
  const port = Number(address.split('/')[4]);
  const proxy = createServer((client) => {
    const peer = connect(port, '127.0.0.1');
    void Promise.allSettled([pipeline(client, peer), pipeline(peer, slowly, client)]);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return address.replace(`/tcp/${port}/`, `/tcp/${(proxy.address() as AddressInfo).port}/`);
}

export async function slowLink(dir: string): Promise<void> {
  const bootstrap = (await startDht(dir, 1)).map(({ address }) => address);
  const provider = await startKubo(join(dir, 'provider'), { routing: 'none', bootstrap: [] });
  const agents = await startFetchers(dir, bootstrap);
  await agents.voters(3);
  const bytes = randomBytes(3 * 2 ** 20);
  const file = join(dir, 'file');
  writeFileSync(file, bytes);
  const cid = await provider.run('add', '-Q', '--cid-version=1', '-s', 'size-1048576', file);
  const apiOf = (name: string) => ({ url: agents.node(name).url, token: agents.token(name) });
  const origins = [await throttled(provider.address)];
  await send(apiOf('master-1'), 'POST /pinning/pins', { body: { cid, origins } });

  async function fetcher(): Promise<string | null> {
    const { copies } = await agents.client.getPin({ cid });
    return copies.find(({ status }) => status?.source?.startsWith('from 12D3'))?.node ?? null;
  }
  const frozen = await until('a holder fetches', fetcher, { deadlineMs: 120_000 });
  await agents.signal(frozen, 'SIGSTOP');
  const api = apiOf(frozen === 'master-1' ? 'master-2' : 'master-1');
  const seen = async () => (await send(api, `GET /v1/pins/${cid}`)).json;
  const hasCopy = async () => Number((await seen()).verified) >= 1 || null;
  await until('another holder has a copy', hasCopy, { deadlineMs: 400_000, everyMs: 1000, seen });
  await provider.kill();
  assert.ok((await send(api, `GET /v1/content/${cid}`)).bytes.equals(bytes));
}
