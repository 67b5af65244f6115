/** Waiting through a link that breaks, over real sockets. */

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { connect } from '#api/client/connect.ts';
import { AgentError } from '#base/error.ts';
import { askUntil } from '#cli/client/poll.ts';

const done = (answer: { drained: boolean }): boolean => answer.drained;

test('a request whose connection breaks before the answer is repeated', async () => {
  let asked = 0;
  const server = createServer((_, response) => {
    asked += 1;
    if (asked === 1) response.destroy();
    else response.end('{"drained":true}');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const client = connect({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  try {
    const ask = () => client.getDrain({ name: 'w1' });
    const first = { drained: false };
    expect(await askUntil(first, { ask, done, limitMs: 60_000 })).toEqual({ drained: true });
    expect(asked).toBe(2);
  } finally {
    await client.close();
    server.closeAllConnections();
    server.close();
  }
});

test('a refusal ends the wait, and a broken link is reported at the deadline', async () => {
  const asking = (code: 'forbidden' | 'unavailable', limitMs: number) =>
    askUntil(
      { drained: false },
      { ask: () => Promise.reject(new AgentError(code, code)), done, limitMs },
    );
  await expect(asking('forbidden', 60_000)).rejects.toThrow('forbidden');
  await expect(asking('unavailable', 1)).rejects.toThrow('unavailable');
});
