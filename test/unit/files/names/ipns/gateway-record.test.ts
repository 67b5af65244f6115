/** IPNS records from the gateways of `content.gateways`. */
import { expect, onTestFinished, test } from 'vitest';
import type { NameDeps } from '#files/names/api.ts';
import { createIpnsSources } from '#files/names/ipns/sources.ts';
import { serve } from '../../../../http-server.ts';

type Answer = Parameters<typeof serve>[0];

const daemons = { one: () => ({ view: () => ({ state: 'stopped' }) }) };
const withoutKubo = { daemons } as unknown as NameDeps;

async function served(answer: Answer): Promise<string> {
  const { url, close } = await serve(answer);
  onTestFinished(close);
  return url;
}

async function recordAt(gateway: string): Promise<string> {
  const sources = createIpnsSources(withoutKubo, [gateway], new AbortController().signal);
  return Buffer.concat(await Promise.all(sources.records('key'))).toString();
}

test("kubo's redirect from localhost to a subdomain is followed", async () => {
  const gateway = await served(({ url, headers: { host = '', accept } }, response) => {
    const location = `http://key.ipns.${host}/?format=ipns-record`;
    if (url === '/ipns/key?format=ipns-record') response.writeHead(301, { location }).end();
    else response.end(`${host.split(':')[0]} ${accept}`);
  });
  expect(await recordAt(`${gateway.replace('127.0.0.1', 'localhost')}/ipfs/`)).toBe(
    'key.ipns.localhost application/vnd.ipfs.ipns-record',
  );
});

test('a redirect to another port is not followed', async () => {
  const location = await served((_request, response) => response.end('another service'));
  const gateway = await served((_request, response) => response.writeHead(302, { location }).end());
  await expect(recordAt(gateway)).rejects.toThrow(`HTTP 302 to ${location} is not followed`);
});

test.each<[string, Answer]>([
  ['HTTP 307 after 3 redirects', (_request, to) => to.writeHead(307, { location: '/again' }).end()],
  ['HTTP 301', (_request, to) => to.writeHead(301).end()],
  ['HTTP 404', (_request, to) => to.writeHead(404).end()],
  ['an answer of more than 10240 bytes', (_request, to) => to.end(Buffer.alloc(10_241))],
])('a failure names the gateway and the cause: %s', async (cause, answer) => {
  const gateway = await served(answer);
  await expect(recordAt(gateway)).rejects.toThrow(`GET ${gateway}/ipns/key: ${cause}`);
});
