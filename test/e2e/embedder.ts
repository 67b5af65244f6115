/** An embedding endpoint for agents, which ends with the test and records what it is asked. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export const dimensions = 256;

const vectorOf = (text: string): number[] =>
  Array.from({ length: dimensions }, (_, at) => 1 + (text.charCodeAt(at % text.length) % 7));

export async function startEmbedder(): Promise<{ env: Record<string, string>; texts: string[] }> {
  const texts: string[] = [];
  const server = createServer(async (request, response) => {
    const { input } = (await json(request)) as { input: string[] };
    texts.push(...input);
    const data = input.map((text, index) => ({ index, embedding: vectorOf(text) }));
    response.setHeader('content-type', 'application/json').end(JSON.stringify({ data }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
  return { env: { BELLWETHER_INDEX_EMBEDDER: url, BELLWETHER_INDEX_MODEL: 'fake' }, texts };
}
