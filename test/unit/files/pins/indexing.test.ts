import { expect, test } from 'vitest';
import { useNodes } from '../names/cluster.ts';

const nodeOf = useNodes();

test.each([
  ['', 404],
  ['?index=true', 200],
])('a pin by CID is queued for indexing only on request: "%s"', async (query, status) => {
  const { store, call } = nodeOf();
  const { root } = await store({ a: 'text' });
  expect((await call('PUT', `/v1/pins/${root}${query}`, {})).status).toBe(200);
  const key = encodeURIComponent(`$bw/queue/${root}`);
  expect((await call('GET', `/v1/index/content_metadata/${key}`)).status).toBe(status);
});
