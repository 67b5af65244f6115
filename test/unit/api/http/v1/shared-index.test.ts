import { describe, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { openPorts } from '../open-ports.ts';
import { token } from '../test-agent.ts';

const portOf = openPorts();

function setUp() {
  const { agent, port } = portOf();
  const auth = { authorization: `Bearer ${token}` };
  const call = (
    method: 'GET' | 'PUT' | 'POST' | 'DELETE',
    url: string,
    payload?: object,
    headers: Record<string, string> = {},
  ) =>
    port.server.inject({
      method,
      url,
      headers: { ...auth, ...headers },
      ...(payload ? { payload } : {}),
    });
  return { agent, call };
}

const at = '/v1/index/content_metadata/a';

describe('index entries', () => {
  test('put, get, list and delete with versions and freshness', async () => {
    const { call } = setUp();
    expect((await call('PUT', at, { text: 'one' })).json()).toEqual({
      key: 'a',
      version: 2,
      index: 2,
    });
    expect((await call('PUT', at, { text: 'two' })).json().version).toBe(3);
    const got = await call('GET', at);
    expect(got.json()).toEqual({
      key: 'a',
      value: { text: 'two' },
      version: 3,
      updatedAtMs: expect.any(Number),
      appliedIndex: 3,
      staleMs: 0,
    });
    expect(got.headers.etag).toBe('"3"');
    expect(got.headers['bellwether-applied-index']).toBe('3');
    expect(got.headers['bellwether-stale-ms']).toBe('0');
    const local = await call('GET', `${at}?consistency=local`);
    expect([local.json().staleMs, local.headers['bellwether-stale-ms']]).toEqual([12.5, '13']);
    await call('PUT', '/v1/index/content_metadata/b', { text: 'three' });
    const page = (await call('GET', '/v1/index/content_metadata?prefix=b')).json();
    expect(page.entries.map(({ key }: { key: string }) => key)).toEqual(['b']);
    expect(page.next).toBeNull();
    expect((await call('DELETE', at)).statusCode).toBe(200);
    const gone = await call('GET', at);
    expect([gone.statusCode, gone.json().code]).toEqual([404, 'not-found']);
    expect(gone.json().appliedIndex).toBe(5);
    expect((await call('DELETE', at)).statusCode).toBe(404);
  });

  test('a key may hold any character', async () => {
    const { call } = setUp();
    const key = 'dir/ä b?#%2F';
    await call('PUT', `/v1/index/embeddings/${encodeURIComponent(key)}`, { x: 1 });
    const got = await call('GET', `/v1/index/embeddings/${encodeURIComponent(key)}`);
    expect(got.json().key).toBe(key);
  });

  test('compare-and-set by header or query; the refusal tells the version', async () => {
    const { call } = setUp();
    const none = { 'if-none-match': '*' };
    expect((await call('PUT', at, { n: 1 }, none)).statusCode).toBe(200);
    const again = await call('PUT', at, { n: 1 }, none);
    expect([again.statusCode, again.json().code]).toEqual([409, 'conflict']);
    expect(again.json().currentVersion).toBe(2);
    expect((await call('PUT', at, { n: 2 }, { 'if-match': '"2"' })).json().version).toBe(4);
    expect((await call('PUT', at, { n: 3 }, { 'if-match': '"2"' })).json().currentVersion).toBe(4);
    expect((await call('PUT', `${at}?expectedVersion=4`, { n: 3 })).json().version).toBe(6);
    expect((await call('DELETE', at, undefined, { 'if-match': '"9"' })).statusCode).toBe(409);
  });

  test.each([
    [{ 'if-match': '2' }, 'If-Match'],
    [{ 'if-match': '*' }, 'If-Match'],
    [{ 'if-match': 'W/"2"' }, 'If-Match'],
    [{ 'if-none-match': '"2"' }, 'If-None-Match'],
    [{ 'if-none-match': '*', 'if-match': '"1"' }, 'not several'],
  ])('%j is refused', async (headers, named) => {
    const { call } = setUp();
    const answer = await call('PUT', at, {}, headers as Record<string, string>);
    expect([answer.statusCode, answer.json().detail]).toEqual([
      400,
      expect.stringContaining(named),
    ]);
  });

  test.each(['', 'null', '1.5', '0x1', '-1', '1e3'])(
    'expectedVersion=%j is refused and not taken for "must not exist"',
    async (given) => {
      const { agent, call } = setUp();
      const answer = await call('PUT', `${at}?expectedVersion=${given}`, {});
      expect(answer.json().detail).toContain('query.expectedVersion: got');
      expect([answer.statusCode, agent.proposals]).toEqual([400, []]);
    },
  );

  test.each([null, '', '1', true, 1.5, -1])('neither is %j in a batch', async (given) => {
    const { agent, call } = setUp();
    const operations = [{ op: 'put', key: 'k', value: {}, expectedVersion: given }];
    const answer = await call('POST', '/v1/index/embeddings', { operations });
    expect(answer.json().detail).toContain('body.operations.0.expectedVersion: got');
    expect([answer.statusCode, agent.proposals]).toEqual([400, []]);
  });

  test('the same Idempotency-Key answers the first result, another request is refused', async () => {
    const { agent, call } = setUp();
    const key = { 'idempotency-key': 'order-7' };
    const first = await call('PUT', at, { n: 1 }, key);
    const repeat = await call('PUT', `${at}?timeoutMs=777`, { n: 1 }, key);
    expect(repeat.json()).toEqual(first.json());
    expect(agent.proposals.at(-1)).toMatchObject({ key: 'order-7', timeoutMs: 777 });
    expect((await call('PUT', at, { n: 2 }, key)).statusCode).toBe(409);
  });

  test('a batch is one proposal of up to 1000 operations', async () => {
    const { agent, call } = setUp();
    const operations = Array.from({ length: 1000 }, (_, i) => ({
      op: 'put',
      key: `k${i}`,
      value: { i },
    }));
    const answer = await call('POST', '/v1/index/embeddings', { operations });
    expect([answer.statusCode, answer.json().operations]).toEqual([200, 1000]);
    expect(agent.proposals).toHaveLength(1);
    operations.push({ op: 'put', key: 'more', value: { i: 0 } });
    expect((await call('POST', '/v1/index/embeddings', { operations })).statusCode).toBe(400);
    const wrong = await call('POST', '/v1/index/embeddings', { operations: [{ op: 'set' }] });
    expect(wrong.json().detail).toContain('operations');
  });

  test('an unknown outcome is 504 with its code', async () => {
    const { agent, call } = setUp();
    agent.failNext = new AgentError('outcome-unknown', 'the leader went away meanwhile');
    const answer = await call('PUT', at, {});
    expect([answer.statusCode, answer.json().code]).toEqual([504, 'outcome-unknown']);
  });
});

describe('pins', () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';

  test('put keeps what is left out, get, list, delete', async () => {
    const { call } = setUp();
    expect((await call('PUT', `/v1/pins/${cid}`, { name: 'doc', min: 1 })).json()).toMatchObject({
      cid,
      version: 2,
    });
    expect((await call('PUT', `/v1/pins/${cid}`, { max: 5 })).json().version).toBe(3);
    expect((await call('PUT', `/v1/pins/${cid}`)).json().version).toBe(4);
    expect((await call('GET', `/v1/pins/${cid}`)).json()).toMatchObject({
      name: 'doc',
      min: 1,
      max: 5,
    });
    expect((await call('GET', `/v1/pins/${cid}`)).headers.etag).toBe('"4"');
    expect((await call('GET', '/v1/pins')).json().pins).toHaveLength(1);
    expect((await call('DELETE', `/v1/pins/${cid}`)).statusCode).toBe(200);
    expect((await call('GET', `/v1/pins/${cid}`)).statusCode).toBe(404);
  });

  test('content that no node can hold is refused, and can be removed', async () => {
    const { call } = setUp();
    const path = '/v1/pins/baf4beigbtj4x7ip5legnfznufuopl4sg4knzc2cof6duas4b3q2fy6swua';
    const refused = await call('PUT', path);
    expect([refused.statusCode, refused.json().detail]).toEqual([
      400,
      expect.stringContaining('codec 0x78; dag-pb, raw'),
    ]);
    expect((await call('DELETE', path)).statusCode).toBe(404);
  });

  test('a repeat with its Idempotency-Key gets the first answer, whatever became of the pin', async () => {
    const { call } = setUp();
    const key = { 'idempotency-key': 'pin-7' };
    const ask = () => call('PUT', `/v1/pins/${cid}`, { max: 2 }, key);
    const first = await ask();
    expect((await ask()).json()).toEqual(first.json());
    await call('PUT', `/v1/pins/${cid}`, { name: 'other', min: 4, max: 5 });
    expect((await ask()).json()).toEqual(first.json());
    const gone = await call('DELETE', `/v1/pins/${cid}`, undefined, { 'idempotency-key': 'rm-7' });
    const again = await call('DELETE', `/v1/pins/${cid}`, undefined, { 'idempotency-key': 'rm-7' });
    expect([again.statusCode, again.json()]).toEqual([200, gone.json()]);
    expect((await call('PUT', `/v1/pins/${cid}`, { max: 3 }, key)).statusCode).toBe(409);
  });

  test('a removal tells the leader of how many, unless it is confirmed or removes nothing', async () => {
    const { agent, call } = setUp();
    const asked = { type: 'pin.rm', cid };
    const path = `/v1/pins/${cid}`;
    await call('PUT', path);
    await call('DELETE', `${path}?expectedVersion=7`);
    expect(agent.proposals.at(-1)?.command).toEqual({ ...asked, expectedVersion: 7 });
    await call('PUT', path);
    agent.failNext = new AgentError('needs-confirmation', '20 of 40 pins were removed');
    const refused = await call('DELETE', path);
    expect([refused.statusCode, refused.json().code]).toEqual([409, 'needs-confirmation']);
    expect((await call('DELETE', path)).statusCode).toBe(200);
    expect(agent.proposals.at(-1)?.command).toEqual({ ...asked, expectedVersion: 4, ofPins: 1 });
    const proposed = agent.proposals.length;
    expect((await call('DELETE', path)).statusCode).toBe(404);
    expect(agent.proposals).toHaveLength(proposed);
    await call('PUT', path);
    expect((await call('DELETE', `${path}?confirmMany=true`)).statusCode).toBe(200);
    expect(agent.proposals.at(-1)?.command).toEqual({ ...asked, expectedVersion: 6 });
  });

  test('labels and the end are shown, and stay until they are named', async () => {
    const { call } = setUp();
    const path = `/v1/pins/${cid}`;
    const pinNow = async () => (await call('GET', path)).json();
    const set = { labels: { team: 'a' }, expiresAt: '2999-01-01T01:00:00+01:00' };
    await call('PUT', path, { ...set, min: 1, max: 1 });
    const shown = { labels: { team: 'a' }, expiresAt: '2999-01-01T00:00:00.000Z' };
    expect(await pinNow()).toMatchObject({ ...shown, min: 1, max: 1 });
    await call('PUT', path, { max: 4 });
    expect(await pinNow()).toMatchObject({ ...shown, min: 1, max: 4 });
    await call('PUT', path, { labels: {}, expiresAt: null });
    expect(await pinNow()).toMatchObject({ labels: {}, expiresAt: null, min: 1, max: 4 });
    expect((await call('GET', '/v1/pins')).json().pins).toMatchObject([{ labels: {} }]);
  });

  test('an end in the past is refused, whatever else is said', async () => {
    const { agent, call } = setUp();
    const wish = { expiresAt: '2020-01-01T00:00:00Z' };
    for (const query of ['', '?confirmMany=true']) {
      const answer = await call('PUT', `/v1/pins/${cid}${query}`, wish);
      expect([answer.statusCode, answer.json().detail]).toEqual([
        400,
        expect.stringMatching(/^body\.expiresAt: got "2020-01-01T00:00:00Z"\. .* DELETE it$/),
      ]);
    }
    expect(agent.proposals).toEqual([]);
  });

  test('an end counts by the clocks of the cluster, not by that of this machine', async () => {
    const { agent, call } = setUp();
    const [hourMs, clusterMs] = [3_600_000, Date.now() + 72 * 3_600_000];
    agent.clusterWallMs = () => clusterMs;
    const path = `/v1/pins/${cid}`;
    const answer = await call('PUT', path, { expiresInMs: 12 * hourMs });
    expect(answer.statusCode).toBe(200);
    const expiresAtMs = clusterMs + 12 * hourMs;
    expect(agent.proposals).toMatchObject([{ command: { type: 'pin.put', expiresAtMs } }]);
    const past = { expiresAt: new Date(clusterMs - hourMs).toISOString() };
    for (const [wish, told] of [
      [past, /^body\.expiresAt: got .* to come/],
      [{ expiresAt: null, expiresInMs: hourMs }, /^body\.expiresInMs: got 3600000\. .*expiresAt/],
      [{ expiresInMs: 0 }, /^body\.expiresInMs: got 0\. /],
    ] as const) {
      const refused = await call('PUT', path, wish);
      expect([refused.statusCode, refused.json().detail]).toEqual([
        400,
        expect.stringMatching(told),
      ]);
    }
    expect(agent.proposals).toHaveLength(1);
  });

  test('while the clocks of the cluster are unknown no end is set, and all else goes on', async () => {
    const { agent, call } = setUp();
    agent.clusterWallMs = () => {
      throw new AgentError('unavailable', 'too few clocks are known');
    };
    const path = `/v1/pins/${cid}`;
    for (const wish of [{ expiresInMs: 1 }, { expiresAt: '2999-01-01T00:00:00Z' }])
      expect((await call('PUT', path, wish)).statusCode).toBe(503);
    for (const wish of [{ min: 1 }, { expiresAt: null }])
      expect((await call('PUT', path, wish)).statusCode).toBe(200);
    expect((await call('DELETE', path)).statusCode).toBe(200);
  });

  test('an end within the hour counts as a removal, unless nothing goes by it', async () => {
    const { agent, call } = setUp();
    const path = `/v1/pins/${cid}`;
    const inMinutes = (minutes: number) => ({
      expiresAt: new Date(Date.now() + minutes * 60_000).toISOString(),
    });
    const counted = async (wish: object, query = '') => {
      await call('PUT', `${path}${query}`, wish);
      return agent.proposals.at(-1)?.command.ofPins;
    };
    expect(await counted(inMinutes(30))).toBeUndefined(); // a new pin
    expect(await counted(inMinutes(40))).toBeUndefined(); // would go sooner without it
    expect(await counted(inMinutes(600))).toBeUndefined();
    expect(await counted(inMinutes(30), '?confirmMany=true')).toBeUndefined();
    expect(await counted({ expiresAt: null })).toBeUndefined();
    expect(await counted(inMinutes(30))).toBe(1);
  });

  test('min above max is refused, a max below the default min is not', async () => {
    const { agent, call } = setUp();
    const wrong = await call('POST', '/v1/pins', { cid, min: 4, max: 2 });
    expect([wrong.statusCode, wrong.json().detail]).toEqual([
      400,
      expect.stringContaining('body.min'),
    ]);
    expect((await call('POST', '/v1/pins', { cid, max: 1 })).statusCode).toBe(200);
    expect(agent.proposals.at(-1)?.command).toMatchObject({ min: 1, max: 1 });
  });

  test('an old CID is stored in its new form', async () => {
    const { call } = setUp();
    const old = 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG';
    const answer = await call('PUT', `/v1/pins/${old}`, {});
    expect(answer.json().cid).toMatch(/^bafybei/);
  });
});

test('members and the hand-over of the lead', async () => {
  const { call } = setUp();
  expect((await call('GET', '/v1/members')).json().members).toHaveLength(1);
  expect((await call('GET', '/v1/members/master-1')).json().peerId).toBe('peer-1');
  expect((await call('GET', '/v1/members/nobody')).statusCode).toBe(404);
  expect((await call('POST', '/v1/leader/transfer')).json().to).toBe('master-2');
  const to = await call('POST', '/v1/leader/transfer', { to: 'worker-1' });
  expect(to.json()).toMatchObject({ to: 'worker-1', moved: true });
});
