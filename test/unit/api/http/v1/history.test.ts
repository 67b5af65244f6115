import { afterAll, expect, test } from 'vitest';
import { createHttpServer } from '#api/http/server/server.ts';
import type { Monitoring } from '#fleet/monitoring/api.ts';
import { createTestAgent } from '../test-agent.ts';

const agent = createTestAgent();
agent.monitoring = () => ({ history: async () => [] }) as unknown as Monitoring;
const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
const port = createHttpServer(agent, options);
afterAll(port.close);

const get = async (query: string): Promise<unknown> =>
  (await port.server.inject({ url: `/v1/history?${query}` })).json();

test.each([
  ['to=7200000', { from: 3_600_000, step: 10_000 }],
  ['from=0&to=86400000', { step: 180_000 }],
  ['from=0&to=60000&step=1', { step: 10_000 }],
  ['from=1970-01-01T01:00:00%2B01:00&to=60000&step=1m', { from: 0, step: 60_000 }],
])('%s is completed', async (query, range) => {
  expect(await get(`metric=pins&${query}`)).toMatchObject({ metric: 'pins', points: [], ...range });
});

test.each([
  ['', 'query.metric'],
  ['metric=nope', '"health_score"'],
  ['metric=pins&from=2&to=1', 'query.from: got 2. It takes at most `to`'],
  ['metric=pins&from=0', 'at most 366 days'],
  ['metric=pins&from=yesterday', 'query.from'],
  ['metric=pins&step=0', 'query.step'],
  ['metric=pins&from=0&to=864000000&step=10s', 'takes at least 80000 ms'],
])('%j is refused', async (query, why) => {
  expect(await get(query)).toMatchObject({ status: 400, detail: expect.stringContaining(why) });
});
