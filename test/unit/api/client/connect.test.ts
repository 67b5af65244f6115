/** How the commands use several addresses. */
import { expect, test } from 'vitest';
import { connect, firstAnswering } from '#api/client/connect.ts';
import { agent, answer, deadUrl, hangUp, refuse } from './servers.ts';

test('a command about this node stays with the first agent that answers', async () => {
  const [first, second] = [await agent([refuse('unavailable', 503)]), await agent([answer({})])];
  const agents = connect([{ url: await deadUrl() }, { url: first.url }, { url: second.url }]);
  const client = await firstAnswering(agents);
  await expect(client.getStatus()).rejects.toMatchObject({ code: 'unavailable', url: first.url });
  expect(second.seen).toEqual([]);
  await agents.close();
});

test('a refusal is reported at once, and a request with an unknown outcome is repeated', async () => {
  const { url, seen } = await agent([refuse('no-quorum', 503), hangUp, answer({ version: 1 })]);
  const client = connect({ url });
  await expect(client.putPin({ cid: 'a' })).rejects.toMatchObject({ code: 'no-quorum' });
  expect(await client.putPin({ cid: 'a' })).toEqual({ version: 1 });
  expect(seen[2]?.key).toBe(seen[1]?.key);
  await client.close();
});
