import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createAbandonWatch } from '#daemons/cluster/abandoned-pins.ts';
import { scratchHome } from '../../cli/command-line.ts';

test("a peer must restart if kubo goes on with a pin that it has dropped, and not for others' pins", async () => {
  const call = (cid: string, Options: object) => ({
    Command: 'pin/add',
    Active: true,
    Args: [cid],
    Options,
  });
  let calls = [
    call('theirs', { progress: true }),
    call('own', { progress: true, name: 'bellwether' }),
  ];
  const socket = join(scratchHome().home, 'rpc.sock');
  const kubo = createServer((_, response) => response.end(JSON.stringify(calls))).listen(socket);
  onTestFinished(() => void kubo.close());
  await once(kubo, 'listening');
  const look = createAbandonWatch(() => ({
    url: `unix:${socket}`,
    authorization: null,
    tls: null,
  }));
  calls.push(call('dead', { progress: true }));
  for (const pinning of [['own', 'dead'], ['dead'], ['dead'], []])
    expect(await look(pinning)).toEqual([]);
  expect(await look([])).toMatchObject([{ text: expect.stringContaining('removed pin dead') }]);
  calls = [];
  expect(await look([])).toEqual([]);
});
