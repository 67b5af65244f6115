/** Many pins in one request: one log entry, a result for each CID, and the limits. */

import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test, vi } from 'vitest';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { nobodysCid } from '../../../../conformance/content.ts';
import { openPorts } from '../open-ports.ts';
import { token } from '../test-agent.ts';

const portOf = openPorts();
const cidAt = async (n: number) =>
  CID.createV1(0x55, await sha256.digest(Buffer.from(String(n)))).toString();
const [a, b, c] = [await cidAt(1), await cidAt(2), await cidAt(3)];

function setUp() {
  const { agent, port } = portOf();
  for (const cid of [c, ...[10, 11, 12, 13, 14, 15].map(nobodysCid)])
    agent.bench.run(pinPut(cid, {}));
  const propose = vi.spyOn(agent, 'propose');
  const post = (payload: object, query = '') =>
    port.server.inject({
      method: 'POST',
      url: `/v1/pins/batch${query}`,
      headers: { authorization: `Bearer ${token}` },
      payload,
    });
  return {
    agent,
    post,
    propose,
    commands: () => propose.mock.calls.map(([command]) => command),
  };
}

test('valid items share one entry, and each invalid one gets its own error', async () => {
  const { post, commands } = setUp();
  const answer = await post({
    pin: [{ cid: a, name: 'a', min: 1 }, 'nonsense', a, { cid: b, min: 3, max: 2 }],
    unpin: [c, b],
  });
  expect(answer.json()).toMatchObject({
    index: 9,
    results: [
      { cid: a, action: 'pin', ok: true, version: 9 },
      { cid: 'nonsense', ok: false, code: 'bad-request' },
      { cid: a, ok: false, detail: `${a} is in this batch already` },
      { cid: b, ok: false, code: 'bad-request' },
      { cid: c, action: 'unpin', ok: true },
      { cid: b, action: 'unpin', ok: false, code: 'not-found' },
    ],
  });
  const members = [
    { type: 'pin.put', cid: a, name: 'a', min: 1 },
    { type: 'pin.rm', cid: c, ofPins: 7 },
  ];
  expect(commands()).toMatchObject([{ type: 'batch', commands: members }]);
});

test('the guard counts an early expiry, and no confirmed removal', async () => {
  const { post, commands } = setUp();
  await post({ pin: [{ cid: c, expiresInMs: 1000 }] });
  await post({ unpin: [c] }, '?confirmMany=true');
  expect(commands().map((one) => JSON.stringify(one).includes('ofPins'))).toEqual([true, false]);
});

test('a pin that another client removes meanwhile fails alone', async () => {
  const { agent, post } = setUp();
  agent.meanwhile.push(async () =>
    agent.bench.run({ type: 'pin.rm', cid: c, expectedVersion: null }),
  );
  const { results } = (await post({ pin: [a], unpin: [c] })).json();
  expect(results).toMatchObject([{ ok: true }, { ok: false, code: 'not-found' }]);
});

test('a batch of more than 1,000 CIDs is refused whole', async () => {
  const { post, propose } = setUp();
  const answer = await post({ pin: Array(1000).fill(a), unpin: [c] });
  expect([answer.statusCode, answer.json().code]).toEqual([413, 'too-large']);
  expect(propose).not.toHaveBeenCalled();
});

test('too many batches at once get `overloaded` with Retry-After', async () => {
  const { post, propose } = setUp();
  const { promise, resolve } = Promise.withResolvers<void>();
  propose.mockImplementation(async () => {
    await promise;
    return { ok: true, index: 9, version: 9, value: null };
  });
  const answers = Array.from({ length: 9 }, () => post({ pin: [a] }));
  const refused = await Promise.race(answers);
  expect([refused.json().code, refused.headers['retry-after']]).toEqual(['overloaded', '1']);
  resolve();
  const codes = (await Promise.all(answers)).map(({ statusCode }) => statusCode);
  expect(codes.filter((code) => code === 200)).toHaveLength(8);
});

test('a large backlog of content that nobody has refuses new pins, but no other change', async () => {
  const { agent, post, commands } = setUp();
  const counts = vi.spyOn(agent, 'replication');
  counts.mockReturnValue({ underReplicated: 20_001, failed: 15_001 } as never);
  const refused = await post({ pin: [a, c] });
  expect(refused.json()).toMatchObject({ status: 503, code: 'overloaded' });
  expect(refused.json().detail).toContain('15,001 copies cannot be fetched');
  expect(commands()).toEqual([]);
  expect((await post({ pin: [{ cid: c, name: 'renamed' }] })).statusCode).toBe(200);
  expect((await post({ unpin: [c] })).statusCode).toBe(200);
  counts.mockReturnValue({ underReplicated: 900_000, failed: 15_000 } as never);
  expect((await post({ pin: [a] })).statusCode).toBe(200);
});
