import { describe, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { ConfigurationChange } from '#base/wire/cluster/configuration.ts';
import { type Certificate, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import {
  admitSchema,
  admittedSchema,
  decodeNodeMessage,
  encodeNodeMessage,
  helloSchema,
  nodeProtocol,
} from '#base/wire/cluster/node-message.ts';
import type { Config } from '#cluster/config/config.ts';
import { createMembership, multiaddrOf } from '#cluster/membership/membership.ts';
import type { Mesh } from '#cluster/mesh/api.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';
import { certify, clusterId, issuedMs, stranger, trustOf } from '../node/credentials.ts';
import { paceOf } from './proposal-limiter.ts';

const epoch = 'e'.repeat(32);

function certificate(peerId: string, name: string): Certificate {
  return {
    peerId,
    name,
    role: 'worker',
    rank: rankOf('worker'),
    zone: 'z',
    ...rightsOf('worker', true),
  };
}

/** A membership of `self` over a mesh that the test answers. */
async function setUp(
  options: {
    leads?: boolean;
    leader?: string | null;
    cluster?: { clusterId: string | null; epoch: string | null };
    dial?: (address: string) => Promise<string>;
    answer?: (to: string, name: string, body: Uint8Array) => Promise<Uint8Array>;
    monoMs?: () => number;
    /** Is awaited before each change of the configuration. */
    committed?: () => Promise<void>;
    onFailure?: (text: string, error: unknown) => void;
  } = {},
) {
  const own = certificate('self', 'self');
  const changes: ConfigurationChange[] = [];
  const epochs: string[] = [];
  const directory = createDirectory('self', () => own);
  directory.setConfiguration({
    members: [own, certificate('other', 'other')],
    voters: ['self'],
    outgoing: null,
  });
  const mesh = {
    peerId: 'self',
    addresses: () => ['/ip4/127.0.0.1/tcp/1'],
    links: () => [{ peerId: 'other', connected: true }],
    dial: options.dial ?? (async () => 'other'),
    request: options.answer ?? (async () => new Uint8Array(0)),
  } as unknown as Mesh;
  const trust = await trustOf('self');
  const membership = createMembership({
    config: { nodeId: 'self', workersMayLead: true, data: '/data' } as Config,
    mesh,
    directory,
    lookUp: async (name) => (name === 'all' ? ['10.0.0.1', '10.0.0.2', 'fd00::3'] : []),
    clock: {
      now: () => ({ monoMs: options.monoMs?.() ?? 5, skippedMs: 0 }),
      wallMs: () => 5,
    },
    onFailure: options.onFailure ?? (() => undefined),
    trust,
    cluster: () => ({
      ...(options.cluster ?? { clusterId, epoch }),
      epochNumber: 1,
      parentEpoch: null,
    }),
    strayed: (_, { peerId }) => epochs.push(`${peerId} strayed`),
    returned: (peer) => epochs.push(`${peer} returned`),
    learnEpoch: () => undefined,
    statusUrl: () => null,
    fallback: () => null,
    leader: () => options.leader ?? null,
    leads: () => options.leads ?? true,
    reconfigure: async (change) => {
      changes.push(change);
      await options.committed?.();
      if (change.type !== 'admit') return;
      const { members, ...rest } = directory.configuration();
      const others = members.filter(({ peerId }) => peerId !== change.member.peerId);
      directory.setConfiguration({ ...rest, members: [...others, change.member] });
    },
    pace: paceOf().pace,
  });
  return { membership, directory, changes, epochs, trust };
}

async function helloOf(peerId: string, change: Record<string, unknown> = {}) {
  return encodeNodeMessage({
    protocol: nodeProtocol,
    certificate: await certify(peerId),
    clusterId,
    epoch,
    epochNumber: 1,
    parentEpoch: null,
    version: '1',
    statusUrl: 'http://x',
    addresses: ['/ip4/1.2.3.4/tcp/5'],
    leader: null,
    members: [{ peerId: 'third', addresses: ['/ip4/9.9.9.9/tcp/9'] }],
    ...change,
  });
}
async function admitOf(peerId: string, name: string, change: Record<string, unknown> = {}) {
  const certificate = await certify(peerId, { name });
  return encodeNodeMessage({ peerId, certificate, epoch, forwarded: false, ...change });
}

test('a member that asks again for admission does not wait behind a newcomer', async () => {
  const commit = Promise.withResolvers<void>();
  const commits = [Promise.resolve(), commit.promise];
  const { membership, changes } = await setUp({ committed: async () => commits.shift() });
  const [early, late] = [await admitOf('early', 'early'), await admitOf('late', 'late')];
  const first = await membership.onAdmit('early', early);
  const waiting = [membership.onAdmit('late', late), membership.onAdmit('late', late)];
  await expect.poll(() => changes).toHaveLength(2);
  expect(await membership.onAdmit('early', early)).toEqual(first);
  commit.resolve();
  await Promise.all(waiting);
  expect(changes).toHaveLength(2);
});

test('newcomers are proposed together, but only one of two with the same name', async () => {
  const commit = Promise.withResolvers<void>();
  const { membership, changes } = await setUp({ committed: () => commit.promise });
  const asked = Object.entries({ a: 'twin', b: 'twin', c: 'single' }).map(async ([peer, name]) =>
    membership.onAdmit(peer, await admitOf(peer, name)),
  );
  await expect.poll(() => changes).toHaveLength(2);
  commit.resolve();
  const refused = (await Promise.allSettled(asked)).filter(({ status }) => status === 'rejected');
  expect(refused).toMatchObject([{ reason: { code: 'conflict' } }]);
  expect(changes).toHaveLength(2);
});

describe('hello', () => {
  test.each([
    [null, 20],
    ['self', 0],
  ])('among 20 members, a peer whose leader is %s gets %i addresses', async (leader, count) => {
    const { membership, directory } = await setUp();
    const members = Array.from({ length: 20 }, (_, i) => certificate(`m${i}`, `m${i}`));
    directory.setConfiguration({ members, voters: ['m0'], outgoing: null });
    const body = await membership.onHello('new', await helloOf('new', { leader }));
    expect(decodeNodeMessage('hello', helloSchema, body).members).toHaveLength(count);
  });

  test('a node without a configuration does not name one newcomer to another', async () => {
    const { membership, directory } = await setUp();
    directory.setConfiguration({ members: [], voters: [], outgoing: null });
    await membership.onHello('one', await helloOf('one', { epoch: null }));
    const body = await membership.onHello('two', await helloOf('two', { epoch: null }));
    const { members } = decodeNodeMessage('hello', helloSchema, body);
    expect(members.map(({ peerId }) => peerId)).toEqual(['self', 'third']);
  });

  test('both sides learn who the other is and whom it knows', async () => {
    const { membership, directory } = await setUp();
    const body = await membership.onHello('new', await helloOf('new'));
    const answer = decodeNodeMessage('hello', helloSchema, body);
    expect(answer.certificate).toMatch(/^eyJ/);
    expect(answer.clusterId).toBe(clusterId);
    expect(directory.certificateOf('new')?.name).toBe('new');
    expect(directory.infoOf('new')).toMatchObject({ statusUrl: 'http://x', version: '1' });
    expect(directory.infoOf('third').addresses).toEqual(['/ip4/9.9.9.9/tcp/9']);
  });

  test('a member from another epoch is back with its first hello from this epoch', async () => {
    const { membership, epochs } = await setUp();
    const astray = membership.onHello('new', await helloOf('new', { epoch: 'd'.repeat(32) }));
    await expect(astray).rejects.toMatchObject({ code: 'epoch-mismatch' });
    await membership.onHello('new', await helloOf('new'));
    expect(epochs).toEqual(['new strayed', 'new returned']);
  });

  test('a machine that is being enrolled gets an answer, but is not recorded as a member', async () => {
    const { membership, directory } = await setUp();
    await membership.onHello('new', await helloOf('new', { certificate: null }));
    expect(directory.certificateOf('new')).toBeNull();
  });

  test.each([
    ['somebody else’s certificate', 'liar', {}, {}, 'certificate-invalid'],
    ['another authority', 'new', { by: stranger }, {}, 'certificate-invalid'],
    ['another cluster', 'new', { change: { iss: 'd'.repeat(32) } }, {}, 'cluster-mismatch'],
    ['a time that is over', 'new', { change: { exp: 1 } }, {}, 'certificate-expired'],
    ['another epoch', 'new', {}, { epoch: 'd'.repeat(32) }, 'epoch-mismatch'],
    ['a protocol from the future', 'new', {}, { protocol: { min: 7, max: 9 } }, 'forbidden'],
  ])('%s is refused', async (_, from, wanted, change, code) => {
    const { membership, directory } = await setUp();
    const certificate = await certify('new', wanted);
    const hello = await helloOf('new', { certificate, ...change });
    await expect(membership.onHello(from, hello)).rejects.toMatchObject({ code });
    expect(directory.certificateOf(from)).toBeNull();
  });
});

describe('admission', () => {
  test('the leader makes the record out of the certificate', async () => {
    const { membership, changes } = await setUp();
    const certificate = await certify('new', { role: 'leecher' });
    const answer = await membership.onAdmit('new', await admitOf('new', 'new', { certificate }));
    const record = decodeNodeMessage('admitted', admittedSchema, answer).certificate;
    expect(record).toMatchObject({ peerId: 'new', role: 'leecher', votes: false, leads: false });
    expect(changes).toEqual([{ type: 'admit', member: record }]);
  });

  test('a member that asks again gets its record and changes nothing', async () => {
    const { membership, changes } = await setUp();
    await membership.onAdmit('other', await admitOf('other', 'other'));
    expect(changes).toEqual([]);
  });

  test('a member that alternates between two certificates of one second does not fill the log', async () => {
    const { membership, changes } = await setUp();
    const admits = await Promise.all(
      [1, 2].map(async (rank) =>
        admitOf('new', 'new', {
          certificate: await certify('new', { change: { rank: rankOf('worker', rank) } }),
        }),
      ),
    );
    const codes: string[] = [];
    for (const admit of Array.from({ length: 20 }, () => admits).flat())
      await membership.onAdmit('new', admit).catch(({ code }) => codes.push(code));
    expect(changes).toHaveLength(10);
    expect(new Set(codes)).toEqual(new Set(['overloaded']));
  });

  test.each([
    ['a taken name', 'new', ['new', 'other'], {}, /belongs to the key other/],
    ['another one’s key', 'new', ['x', 'x'], {}, /new asks for x/],
    ['another epoch', 'new', ['new', 'new'], { epoch: clusterId }, /this is epoch/],
    ['a made-up certificate', 'new', ['new', 'new'], { certificate: 'a.b.c' }, /valid signature/],
  ] as const)('%s is refused', async (_, from, [peerId, name], change, expected) => {
    const { membership, changes } = await setUp();
    const admit = await admitOf(peerId, name, change);
    await expect(membership.onAdmit(from, admit)).rejects.toThrow(expected);
    expect(changes).toEqual([]);
  });

  test('another node passes it on to the leader once, and no further', async () => {
    const asked: string[] = [];
    const { membership } = await setUp({
      leads: false,
      leader: 'other',
      answer: async (to, name) => {
        asked.push(`${name} to ${to}`);
        return new Uint8Array(0);
      },
    });
    await membership.onAdmit('new', await admitOf('new', 'new'));
    expect(asked).toEqual(['admit to other']);
    const again = membership.onAdmit('x', await admitOf('new', 'new', { forwarded: true }));
    await expect(again).rejects.toMatchObject({ code: 'not-leader' });
  });
});

describe('looking for a cluster', () => {
  const signal = new AbortController().signal;

  test('asks until a peer is in a cluster', async () => {
    let asked = 0;
    const { membership } = await setUp({
      cluster: { clusterId: null, epoch: null },
      answer: async () => {
        asked += 1;
        return helloOf('other', asked < 3 ? { clusterId: null, epoch: null } : {});
      },
    });
    expect(await membership.findCluster(['a:1'], signal)).toMatchObject({ clusterId, epoch });
    expect(asked).toBe(3);
  });

  test('its own address among the peers is no answer and no error', async () => {
    const { membership } = await setUp({
      cluster: { clusterId: null, epoch: null },
      dial: async (address) => {
        if (address.includes('self')) throw new AgentError('conflict', 'this node itself');
        return 'other';
      },
      answer: async () => helloOf('other'),
    });
    expect(await membership.findCluster(['self:1', 'other:1'], signal)).toMatchObject({
      clusterId,
      epoch,
    });
  });

  test('every address of a name is dialled, although the first is its own', async () => {
    const dialled: string[] = [];
    const { membership } = await setUp({
      cluster: { clusterId: null, epoch: null },
      dial: async (address) => {
        dialled.push(address);
        if (address.includes('10.0.0.1')) throw new AgentError('conflict', 'this node itself');
        return 'other';
      },
      answer: async () => helloOf('other'),
    });
    expect(await membership.findCluster(['all:1'], signal)).toMatchObject({ clusterId, epoch });
    expect(dialled).toEqual(['/ip4/10.0.0.1/tcp/1', '/ip4/10.0.0.2/tcp/1', '/ip6/fd00::3/tcp/1']);
  });

  test('a lasting failure is reported, with every peer that was asked', async () => {
    const failed = Promise.withResolvers<string>();
    const stop = new AbortController();
    let monoMs = 0;
    const { membership } = await setUp({
      monoMs: () => monoMs,
      onFailure: (text, error) => failed.resolve(`${text}: ${(error as Error).message}`),
      dial: async (address) => {
        monoMs += 1000;
        if (address.includes('self')) throw new AgentError('conflict', 'this node itself');
        throw new AgentError('unavailable', `nobody answers at ${address}: ENOTFOUND`);
      },
    });
    const search = membership.findCluster(['old:1', 'self:1'], stop.signal);
    const why = 'nobody answers at /dns/old/tcp/1: ENOTFOUND; self:1 is this node itself';
    expect(await failed.promise).toBe(`no member was reached at the given peers: ${why}`);
    expect(membership.joinBlocker()).toBe(why);
    stop.abort();
    await expect(search).rejects.toMatchObject({ code: 'stopped' });
  });

  test('a wrong network key is reported after a few refusals', async () => {
    const { membership } = await setUp({
      dial: async () => {
        throw new AgentError('network-key-mismatch', 'another network key');
      },
    });
    await expect(membership.findCluster(['a:1'], signal)).rejects.toThrow(/another network key/);
  });
});

test.each([
  ['10.0.0.1:4101', '/ip4/10.0.0.1/tcp/4101'],
  ['host.example:1', '/dns/host.example/tcp/1'],
  ['[::1]:4', '/ip6/::1/tcp/4'],
  ['/ip4/1.2.3.4/tcp/5', '/ip4/1.2.3.4/tcp/5'],
])('%s is %s', (peer, expected) => {
  expect(multiaddrOf(peer)).toBe(expected);
});

test.each(['nothing', ':1', 'host:port'])('%s is no address', (peer) => {
  expect(() => multiaddrOf(peer)).toThrow(/neither a multiaddr nor host:port/);
});

test('a newcomer that is not linked to the leader asks whom it is linked to', async () => {
  const asked: string[] = [];
  const admitted = certificate('self', 'self');
  const { membership } = await setUp({
    leader: 'far-away',
    answer: async (to, name) => {
      asked.push(`${name} ${to}`);
      return encodeNodeMessage({ certificate: admitted });
    },
  });
  expect(await membership.join(AbortSignal.timeout(5000))).toEqual(admitted);
  expect(asked).toEqual(['admit other']);
});

test('a newcomer that a full cluster refuses does not ask again', async () => {
  let asked = 0;
  const { membership } = await setUp({
    answer: async () => {
      asked += 1;
      throw new AgentError('conflict', 'a cluster has at most 1000 members');
    },
  });
  await expect(membership.join(AbortSignal.timeout(5000))).rejects.toThrow('at most 1000 members');
  expect(asked).toBe(1);
});

test('a forgotten node gets advice on how to bring its blocks back', async () => {
  const { membership } = await setUp({
    answer: async () => {
      throw new AgentError('forbidden', 'self was forgotten: it must join anew');
    },
  });
  await expect(membership.join(AbortSignal.timeout(5000))).rejects.toMatchObject({
    code: 'forbidden',
    message: expect.stringContaining(
      '. To do so and keep its blocks, first run: bellwether repair',
    ),
  });
});

describe('while the authority was retired', () => {
  const retired = new AgentError('authority-retired', 'its authority counts no more');

  test('the certificate that is renewed beside it is shown with the next try', async () => {
    const shown: string[] = [];
    const renewed = await certify('self', { change: { iat: issuedMs / 1000 + 60 } });
    const made = await setUp({
      answer: async (_to, _name, body) => {
        shown.push(decodeNodeMessage('admit', admitSchema, body).certificate);
        if (shown.length > 1)
          return encodeNodeMessage({ certificate: certificate('self', 'self') });
        await made.trust.setOwn(renewed);
        throw retired;
      },
    });
    const before = made.trust.own().text;
    await made.membership.join(AbortSignal.timeout(5000));
    expect(shown).toEqual([before, renewed]);
  });

  test('it is given up when no other certificate comes', async () => {
    let monoMs = 0;
    const { membership } = await setUp({
      monoMs: () => monoMs,
      answer: async () => {
        monoMs += 20_000;
        throw retired;
      },
    });
    await expect(membership.join(AbortSignal.timeout(5000))).rejects.toBe(retired);
    expect(monoMs).toBe(60_000);
  });
});
