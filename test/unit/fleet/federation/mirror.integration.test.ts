/** The mirror at work: a service that answers over HTTP, and a kubo that takes its time. */
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createMirror } from '#fleet/federation/mirror.ts';
import { createLeadingNode } from './leading-node.ts';

const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
const pinned = {
  cid,
  name: 'n',
  replication_factor_min: 1,
  replication_factor_max: 1,
  allocations: ['the-service'],
};
const record = {
  secret: 's',
  peers: [
    { node: 'a', kind: 'ipfs_cluster_service' as const, peerId: 'the-service', addresses: [] },
  ],
};

const servers: Server[] = [];
afterEach(() => {
  vi.useRealTimers();
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

async function serve(answer: (asked: string, response: ServerResponse) => void): Promise<string> {
  const server = createServer((request, response) => {
    request.resume();
    answer(`${request.method} ${request.url?.split('?')[0]}`, response);
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

type Pin = typeof pinned & { metadata?: Record<string, string> };
const ofMirror = (of: string): Pin => ({ ...pinned, cid: of, metadata: { bellwether: 'pin' } });

/** A service with this pinset; like the real one it takes whatever it is given. */
async function serviceWith(...pins: Pin[]) {
  const pinset = new Map(pins.map((one) => [one.cid, one]));
  /** CIDs that a peer of the cluster gave up. */
  const failed: string[] = [];
  const refusing = { pins: false };
  const live = ['the-service'];
  const asked: string[] = [];
  const hooks = { onPinned: (_cid: string): unknown => undefined };
  const url = await serve((what, response) => {
    asked.push(what);
    const [method, path = ''] = what.split(' ');
    const [, , one] = path.split('/');
    const stateOf = (of: string): string =>
      JSON.stringify({
        ...pinset.get(of),
        peer_map: { x: { status: 'pin_error', error: 'context canceled' } },
      });
    if (path.startsWith('/monitor/')) {
      const metrics = live.map((peer) => ({ name: 'ping', peer, expire: 0, valid: true }));
      response.writeHead(200).end(JSON.stringify(metrics));
      return;
    }
    if (what === 'GET /pins') {
      response.writeHead(200).end(failed.map((of) => `${stateOf(of)}\n`).join(''));
      return;
    }
    if (one !== undefined && path.endsWith('/recover')) {
      response.writeHead(200).end(stateOf(one));
      return;
    }
    if (method === 'POST' && refusing.pins) {
      response.writeHead(500).end('{"code":500,"message":"not enough peers to allocate CID"}');
      return;
    }
    if (one === undefined) {
      const lines = [...pinset.values()].map((pin) => `${JSON.stringify(pin)}\n`);
      response.writeHead(lines.length > 0 ? 200 : 204).end(lines.join(''));
      return;
    }
    if (method === 'POST') {
      pinset.set(one, ofMirror(one));
      hooks.onPinned(one);
    }
    const pin = pinset.get(one);
    if (method === 'DELETE') pinset.delete(one);
    response.writeHead(pin === undefined ? 404 : 200).end(JSON.stringify(pin ?? { code: 404 }));
  });
  const changes = (): string[] => asked.filter((what) => !what.startsWith('GET'));
  return { url, pinset, changes, failed, refusing, live, hooks };
}

async function* oneBlock(): AsyncGenerator<Uint8Array> {
  yield Buffer.from('blocks');
}

type Car = (of: string) => AsyncGenerator<Uint8Array>;

function open(urls: { service: string; kubo: string | null }, car: Car = oneBlock) {
  const catalog = {
    pause: null as { expiresAtMs: null } | null,
    pins: [cid],
    changed: [] as string[],
    listed: 0,
    holders: ['a'],
    verify: vi.fn(async (): Promise<void> => undefined),
    bytesFree: null as number | null,
    announce: async (_cid: string): Promise<void> => undefined,
    onRemovedAsked: (): unknown => undefined,
  };
  const pinOf = (of: string) => ({
    cid: of,
    name: 'n',
    bytes: 2e9,
    min: 1,
    allocation: { peers: catalog.holders },
  });
  const { node } = createLeadingNode({
    stats: () => ({ counts: { pins: catalog.pins.length } }),
    operations: () => catalog,
    'tombstones.get': (asked) => {
      catalog.onRemovedAsked();
      return asked.cid === 'removed' ? {} : null;
    },
    'pins.list': ({ after, limit = 0 }) => {
      const rest = catalog.pins.filter((of) => of > (after ?? '')).sort();
      catalog.listed += Math.min(limit, rest.length);
      return { pins: rest.slice(0, limit).map(pinOf), next: rest[limit] ? rest[limit - 1] : null };
    },
    'pins.changed': () => ({
      changes: catalog.changed.splice(0).map((of) => ({ cid: of, index: 1 })),
      next: null,
    }),
    'pins.getMany': ({ cids = [] }) => ({
      pins: cids.map((of) => (catalog.pins.includes(of) ? pinOf(of) : null)),
    }),
    'pins.get': ({ cid: of = '' }) => (catalog.pins.includes(of) ? pinOf(of) : null),
  });
  const passed = { ms: 0 };
  const told: string[] = [];
  const failures: string[] = [];
  const endpoint = (type: string) => {
    const url = type === 'ipfs' ? urls.kubo : urls.service;
    return url === null ? null : { url, authorization: null, tls: null };
  };
  const one = (type: string) => ({
    endpoint: () => endpoint(type),
    view: () => ({ state: 'running', checkError: null, folder: null }),
  });
  const mirror = createMirror({
    node: () => node,
    record: () => record,
    hold: () => undefined,
    announceChange: (of) => catalog.announce(of),
    daemons: () => ({ one }) as unknown as Daemons,
    car,
    verify: () => catalog.verify(),
    copiesOf: async () => [],
    bytesFreeOf: () => catalog.bytesFree,
    nowMs: () => performance.now() + passed.ms,
    wallMs: () => Date.now(),
    event: (type) => told.push(type),
    onFailure: (text) => failures.push(text),
  });
  return { mirror, catalog, told, failures, passed };
}

test('a kubo that takes no blocks does not hold up the stop of the agent', async () => {
  const importing = Promise.withResolvers<void>();
  const kubo = await serve(() => importing.resolve());
  const { url: service } = await serviceWith();
  const { mirror, told, failures } = open({ service, kubo });
  mirror.start();
  await importing.promise;
  await mirror.stop();
  expect([told, failures]).toEqual([[], []]);
});

test('blocks may go into kubo for as long as they need, while they go', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const kubo = await serve((_, response) => {
    response.req.on('end', () => response.end('{"Stats":{"BlockCount":5}}\n'));
  });
  const { url: service } = await serviceWith();
  const { mirror, told, failures } = open({ service, kubo }, async function* () {
    for (let part = 0; part < 5; part++) {
      yield* oneBlock();
      await vi.advanceTimersByTimeAsync(300_000);
    }
  });
  mirror.start();
  await vi.advanceTimersByTimeAsync(1000);
  // Whatever else goes on meanwhile finds the leaps of time too long for its lists.
  const pins = () => told.filter((type) => type === 'cluster-pin');
  const lost = () => failures.filter((text) => text.startsWith('a pin'));
  await expect.poll(() => [...pins(), ...lost()], { timeout: 60_000 }).toEqual(['cluster-pin']);
  await mirror.stop();
});

test('blocks of a pin that the service refuses go into kubo once', async () => {
  const imports: string[] = [];
  const kubo = await serve((what, response) => {
    if (what.endsWith('import')) imports.push(what);
    response.req.on('end', () => response.end('{"Stats":{"BlockCount":1}}\n'));
  });
  const { url: service, changes, refusing } = await serviceWith();
  refusing.pins = true;
  const { mirror, told, failures, passed } = open({ service, kubo });
  mirror.start();
  for (const times of [1, 2, 3]) {
    await expect.poll(() => failures.length, { timeout: 60_000 }).toBe(times);
    passed.ms += 10_000;
    mirror.trigger();
  }
  refusing.pins = false;
  await expect.poll(() => told, { timeout: 60_000 }).toContain('cluster-pin');
  await mirror.stop();
  expect(changes().length).toBeGreaterThan(3);
  expect(imports).toHaveLength(1);
});

test('of many pins a round reads one window, and a changed pin does not wait for its window', async () => {
  const many = Array.from({ length: 20_000 }, (_, i) => `pin-${i}`);
  const { url: service, changes } = await serviceWith(...[...many, 'removed'].map(ofMirror));
  const { mirror, catalog } = open({ service, kubo: null });
  catalog.pins = many;
  mirror.start();
  await expect
    .poll(() => mirror.state(), { timeout: 60_000 })
    .toMatchObject({ state: 'mirroring', pins: 20_000, queued: 0 });
  catalog.pins.push('zzz');
  catalog.changed.push('zzz', 'removed');
  mirror.trigger();
  await expect.poll(changes, { timeout: 60_000 }).toHaveLength(2);
  await mirror.stop();
  expect(changes()).toEqual(['POST /pins/zzz', 'DELETE /pins/removed']);
  expect(catalog.listed).toBeLessThan(10_000);
});

test('a pause holds it back, and afterwards it goes on', async () => {
  const { url: service, changes } = await serviceWith();
  const { mirror, catalog, told } = open({ service, kubo: null });
  catalog.pause = { expiresAtMs: null };
  mirror.start();
  await expect
    .poll(() => mirror.state(), { timeout: 60_000 })
    .toMatchObject({
      state: 'queued',
      code: 'paused',
      pins: 1,
      queued: 1,
    });
  expect(changes()).toEqual([]);
  catalog.pause = null;
  await expect.poll(() => told, { timeout: 60_000 }).toContain('cluster-pin');
  await mirror.stop();
  expect(changes()).toEqual([`POST /pins/${cid}`]);
});

test('a pin without room for a second copy waits', async () => {
  const calls: string[] = [];
  const kubo = await serve((what, response) => {
    calls.push(what);
    response.req.on('end', () => response.end('{"Stats":{"BlockCount":1}}\n'));
  });
  const { url: service, changes } = await serviceWith();
  const { mirror, catalog, told } = open({ service, kubo });
  catalog.bytesFree = 2.5e9;
  mirror.start();
  await expect
    .poll(() => mirror.state(), { timeout: 60_000 })
    .toEqual({
      state: 'queued',
      code: 'no-room',
      detail: 'not enough free space for a second copy on a',
      pins: 1,
      queued: 1,
    });
  expect([calls, changes()]).toEqual([[], []]);
  catalog.bytesFree = 5e9;
  await expect.poll(() => told, { timeout: 60_000 }).toContain('cluster-pin');
  await mirror.stop();
  expect([calls, changes()]).toEqual([['POST /api/v0/dag/import'], [`POST /pins/${cid}`]]);
});

test('pins that the catalog knows nothing of keep nobody from being removed', async () => {
  const unknown = Array.from({ length: 100 }, (_, i) => `unknown-${i}`);
  const all = [...unknown, 'removed', cid].map(ofMirror);
  const { url: service, changes } = await serviceWith(...all);
  const { mirror } = open({ service, kubo: null });
  mirror.start();
  await expect.poll(changes, { timeout: 60_000 }).toContain('DELETE /pins/removed');
  await mirror.stop();
  expect(changes()).toEqual(['DELETE /pins/removed']);
});

test('a pin that somebody else made there stays as it is', async () => {
  const theirs = { ...pinned, replication_factor_max: 2 };
  const { url: service, changes } = await serviceWith(theirs);
  const { mirror } = open({ service, kubo: null });
  mirror.start();
  await expect.poll(() => mirror.state().state, { timeout: 60_000 }).toBe('mirroring');
  await mirror.stop();
  expect(changes()).toEqual([]);
});

test('a pin that somebody makes while its blocks are on their way stays theirs', async () => {
  const { url: service, pinset, changes } = await serviceWith();
  const kubo = await serve((_, response) => {
    pinset.set(cid, pinned);
    response.end('{"Stats":{"BlockCount":1}}\n');
  });
  const { mirror, told, failures } = open({ service, kubo });
  mirror.start();
  await expect
    .poll(() => mirror.state(), { timeout: 60_000 })
    .toMatchObject({ state: 'mirroring', pins: 1, queued: 0 });
  await mirror.stop();
  expect([changes(), told, failures]).toEqual([[], [], []]);
  expect(pinset.get(cid)).toEqual(pinned);
});

test('one of the mirror’s that somebody pins anew is theirs, and not removed', async () => {
  const { url: service, pinset, changes } = await serviceWith(ofMirror('removed'));
  const { mirror, catalog } = open({ service, kubo: null });
  catalog.pins = [];
  const theirs = { ...pinned, cid: 'removed' };
  catalog.onRemovedAsked = () => pinset.set('removed', theirs);
  mirror.start();
  await expect.poll(() => mirror.state().state, { timeout: 60_000 }).toBe('mirroring');
  await mirror.stop();
  expect([changes(), pinset.get('removed')]).toEqual([[], theirs]);
});

test('what is removed while its blocks are on their way is not pinned any more', async () => {
  const { url: service, changes } = await serviceWith();
  const kubo = await serve((_, response) => {
    catalog.pins = [];
    response.end('{"Stats":{"BlockCount":1}}\n');
  });
  const { mirror, catalog } = open({ service, kubo });
  mirror.start();
  await expect
    .poll(() => mirror.state(), { timeout: 60_000 })
    .toMatchObject({ state: 'mirroring', pins: 0 });
  await mirror.stop();
  expect(changes()).toEqual([]);
});

test('blocks that take long hold up no other pin', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const whole = Promise.withResolvers<void>();
  const kubo = await serve((_, response) => {
    response.req.on('end', () => response.end('{"Stats":{"BlockCount":1}}\n'));
  });
  const { url: service, changes } = await serviceWith();
  const begun = Promise.withResolvers<void>();
  const { mirror, catalog, told } = open({ service, kubo }, async function* (of) {
    yield* oneBlock();
    if (of !== 'long') return;
    begun.resolve();
    await whole.promise;
  });
  catalog.pins = ['long', 'short'];
  mirror.start();
  await vi.advanceTimersByTimeAsync(1000);
  await begun.promise;
  await vi.advanceTimersByTimeAsync(2000);
  await expect.poll(changes, { timeout: 60_000 }).toEqual(['POST /pins/short']);
  whole.resolve();
  await expect.poll(() => told, { timeout: 60_000 }).toEqual(['cluster-pin', 'cluster-pin']);
  await mirror.stop();
  expect(changes()).toEqual(['POST /pins/short', 'POST /pins/long']);
});

test.each([
  [
    'are brought anew where kubo has lost them',
    500,
    null,
    ['stat', 'import'],
    [`POST /pins/${cid}/recover`],
  ],
  ['are not brought again where kubo has them', 200, null, ['stat'], []],
  ['are not brought where the disk has no room', 500, 2.5e9, ['stat'], []],
])('blocks that a peer did not get %s', async (_, status, bytesFree, asked, changed) => {
  const calls: string[] = [];
  const kubo = await serve((what, response) => {
    calls.push(what.split('/').at(-1) ?? '');
    response.writeHead(what.endsWith('stat') ? status : 200);
    response.req.on('end', () => response.end('{"Stats":{"BlockCount":1}}\n'));
  });
  const { url: service, changes, failed } = await serviceWith(ofMirror(cid));
  failed.push(cid);
  const { mirror, catalog, failures } = open({ service, kubo });
  catalog.bytesFree = bytesFree;
  mirror.start();
  await expect.poll(() => [calls, changes()], { timeout: 60_000 }).toEqual([asked, changed]);
  await mirror.stop();
  expect([calls, changes(), failures]).toEqual([asked, changed, []]);
});

test("nothing is pinned or unpinned before the nodes have noted their users' pins", async () => {
  const service = await serviceWith(ofMirror('removed'));
  const { mirror, catalog } = open({ service: service.url, kubo: null });
  const asked = new Set<string>();
  catalog.announce = async (of) => {
    asked.add(of);
    throw new Error('a node could not write its note');
  };
  mirror.start();
  await vi.waitFor(() => expect(asked).toEqual(new Set([cid, 'removed'])), 10_000);
  await mirror.stop();
  expect(service.changes()).toEqual([]);
});

test.each([
  ['a service', 'a', 'POST'],
  ['no service', 'l1', 'DELETE'],
])(
  'a pin on every peer stays until its holder with %s proves a copy',
  async (_, holder, method) => {
    const service = await serviceWith({
      ...ofMirror(cid),
      replication_factor_max: -1,
      allocations: [],
    });
    const { mirror, catalog, passed } = open({ service: service.url, kubo: null });
    onTestFinished(mirror.stop);
    catalog.holders = [holder];
    catalog.verify.mockRejectedValueOnce(new Error('damaged'));
    mirror.start();
    await expect.poll(() => mirror.state().state, { timeout: 20_000 }).toBe('mirroring');
    expect([catalog.verify.mock.calls.length, service.changes()]).toEqual([1, []]);
    passed.ms += 600_000;
    mirror.trigger();
    await expect.poll(service.changes, { timeout: 20_000 }).toEqual([`${method} /pins/${cid}`]);
  },
);

test('a pin waits for its peer, in whose place the service would put another', async () => {
  const service = await serviceWith();
  service.live.splice(0, 1, 'another');
  const { mirror } = open({ service: service.url, kubo: null });
  onTestFinished(mirror.stop);
  mirror.start();
  await expect.poll(mirror.state, { timeout: 20_000 }).toMatchObject({ queued: 1 });
  expect(service.changes()).toEqual([]);
});

test('the placeholder of an interrupted move is removed', async () => {
  const placeholder = 'bafkreidcmvwgy53forugk4r2ebww65tfgaytemzugu3doobzmfrggzdfmy';
  const service = await serviceWith(ofMirror(cid), ofMirror(placeholder));
  const { mirror } = open({ service: service.url, kubo: null });
  onTestFinished(mirror.stop);
  mirror.start();
  await expect.poll(service.changes, { timeout: 20_000 }).toEqual([`DELETE /pins/${placeholder}`]);
});

test.each<[string, (placeholder: string) => Pin]>([
  ['the service chooses another peer', (of) => ({ ...ofMirror(of), allocations: ['another'] })],
  ['a user pins it anew', () => pinned],
])('a move leaves the pin alone if %s', async (_, meanwhile) => {
  const service = await serviceWith({ ...ofMirror(cid), allocations: ['former'] });
  service.hooks.onPinned = (of) => service.pinset.set(meanwhile(of).cid, meanwhile(of));
  const { mirror } = open({ service: service.url, kubo: null });
  onTestFinished(mirror.stop);
  mirror.start();
  await expect.poll(() => mirror.state().state, { timeout: 20_000 }).toBe('mirroring');
  expect(service.changes()).toHaveLength(2);
  expect(service.changes().join()).not.toContain(cid);
  expect([...service.pinset.keys()]).toEqual([cid]);
});
