/** When a node takes another certificate before its time is over, and from whom. */
import { expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { certificateLifeMs } from '#base/wire/trust/certificate.ts';
import { type AuthorityPair, encodeEnrolment } from '#base/wire/trust/enrolment.ts';
import { createRenewal, type Renewal } from '#cluster/trust/ca/renewal.ts';
import { claimsFor, signCertificate } from '#cluster/trust/credentials.ts';
import { generateAuthority } from '#cluster/trust/signatures.ts';
import { signRetirement, signSuccession } from '#cluster/trust/succession.ts';
import type { Verifier } from '#cluster/trust/verifier.ts';
import { certify, clusterId, issuedMs, pair, trustOf } from '../../node/credentials.ts';

const next = await generateAuthority();
const chain = [await signSuccession(clusterId, { from: pair, to: next }, issuedMs)];

const dayMs = 86_400_000;
/** When a certificate of `issuedMs` ends soon. */
const late = issuedMs + 80 * dayMs;

interface World {
  readonly wallMs?: () => number;
  readonly monoMs?: () => number;
  /** The other masters, and what each signs with; null: it is away. */
  readonly masters?: Readonly<Record<string, AuthorityPair | null>>;
  /** By how much their clocks are ahead of this node's. */
  readonly aheadMs?: Readonly<Record<string, number>>;
  /** What most voters say of this node's clock. */
  readonly clockIs?: 'contradicted' | 'confirmed';
}

function renewalOf(trust: Verifier, secret: AuthorityPair | null, world: World = {}) {
  const { wallMs = () => issuedMs, masters = { m1: null, m2: next }, aheadMs = {} } = world;
  const { monoMs = () => 5 } = world;
  const done: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const renewal = createRenewal({
    trust,
    keyStore: {
      secret: () => secret,
      settle: async () => {
        done.push('settled');
      },
    },
    mesh: {
      request: async (to) => {
        done.push(`asked ${to}`);
        const by = masters[to] ?? null;
        if (by === null) throw new AgentError('unavailable', 'away');
        const iat = (wallMs() + (aheadMs[to] ?? 0)) / 1000;
        const change = { iat, nbf: iat - dayMs / 1000, exp: iat + certificateLifeMs / 1000 };
        const certificate = await certify('self', { by, change });
        return encodeEnrolment({ certificate, ...(by === next && { chain }) });
      },
    },
    clock: { now: () => ({ monoMs: monoMs(), skippedMs: 0 }), wallMs },
    clocks: {
      isContradicted: async () => world.clockIs === 'contradicted',
      isMisdated: () => world.clockIs === 'confirmed',
    },
    masters: () => Object.keys(masters),
    write: async (text) => {
      done.push(text === trust.own().text ? 'written' : 'another');
    },
    onRenewed: resolve,
    onFailure: (_text, error) => {
      done.push(String(error));
      resolve();
    },
  });
  return { renewal, done, promise };
}

/** Looks so often, without waiting in between; after each look, for how many seconds it would. */
async function pausesOf(renewal: Renewal, looks: number, onPause = (_ms: number) => undefined) {
  const pausesS: number[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = vi.spyOn(globalThis, 'setTimeout').mockImplementation((act, ms = 0) => {
    pausesS.push(ms / 1000);
    onPause(ms);
    if (pausesS.length < looks) queueMicrotask(act);
    else resolve();
    return setImmediate(() => undefined) as unknown as NodeJS.Timeout;
  });
  try {
    renewal.start();
    await promise;
  } finally {
    timer.mockRestore();
    await renewal.stop();
  }
  return pausesS;
}

/** Looks once; what it did, in order. */
async function look(trust: Verifier, secret: AuthorityPair | null, world: World = {}) {
  const { renewal, done, promise } = renewalOf(trust, secret, world);
  renewal.start();
  // A look that renews nothing ends with the settling.
  await Promise.race([promise, renewal.stop()]);
  await renewal.stop();
  return done;
}

test('nothing is due while the authority is the newest', async () => {
  expect(await look(await trustOf('self'), null)).toEqual(['settled']);
});

test('a successor that a peer proved is reason to ask for its certificate', async () => {
  const trust = await trustOf('self');
  await trust.authorities.offer(chain);
  expect(await look(trust, null)).toEqual(['asked m1', 'asked m2', 'written', 'settled']);
  expect(trust.own().by).toBe(next.x);
});

test('the answer brings the chain that makes it understood', async () => {
  const wallMs = () => late;
  const trust = await trustOf('self', { wallMs });
  expect(trust.authorities.newest()).toBe(pair.x);
  expect(await look(trust, null, { wallMs })).toEqual([
    'asked m1',
    'asked m2',
    'written',
    'settled',
  ]);
  expect(trust.own().by).toBe(next.x);
});

test('a node whose authority was retired asks for a certificate first', async () => {
  const trust = await trustOf('self');
  const gone = await signRetirement(clusterId, next, [pair.x], issuedMs);
  await trust.follow(
    [
      { kind: 'succession', statement: chain[0] ?? '', atIndex: 1 },
      { kind: 'retirement', statement: gone, atIndex: 2 },
    ],
    [],
  );
  expect(await look(trust, null)).toEqual(['asked m1', 'asked m2', 'written', 'settled']);
  expect(trust.judge('self').refusal).toBeNull();
});

test('a master that has the newest secret signs its own', async () => {
  const trust = await trustOf('self', { role: 'master' });
  await trust.authorities.offer(chain);
  expect(await look(trust, next)).toEqual(['settled', 'written']);
  expect(trust.own()).toMatchObject({ by: next.x, member: { role: 'master' } });
});

test('a master that was away over a rotation lets another one sign: its own key may be retired', async () => {
  const trust = await trustOf('self', { role: 'master' });
  await trust.authorities.offer(chain);
  expect(await look(trust, pair)).toEqual(['settled', 'asked m1', 'asked m2', 'written']);
  expect(trust.own().by).toBe(next.x);
});

test.each([
  ['gains nothing by signing itself', issuedMs, issuedMs],
  ['signs itself where its time would run out', late, late],
])('a master of the former authority that reaches no other %s', async (_, wallMs, iatMs) => {
  const trust = await trustOf('self', { role: 'master', wallMs: () => wallMs });
  await trust.authorities.offer(chain);
  const done = await look(trust, pair, { wallMs: () => wallMs, masters: { m1: null } });
  expect(done.slice(0, 2)).toEqual(['settled', 'asked m1']);
  expect(done[2]).toMatch(wallMs === late ? /^written$/ : /no master renewed .*: away/);
  expect(trust.own()).toMatchObject({ by: pair.x, claims: { iat: iatMs / 1000 } });
});

test('a master that was away as well is passed over where another one knows more', async () => {
  const trust = await trustOf('self');
  await trust.authorities.offer(chain);
  const done = await look(trust, null, { masters: { m1: pair, m2: next, m3: next } });
  expect(done).toEqual(['asked m1', 'asked m2', 'written', 'settled']);
  expect(trust.own().by).toBe(next.x);
});

test('no certificate of an older authority replaces that of a newer one', async () => {
  const third = await generateAuthority();
  const trust = await trustOf('self', { role: 'master' });
  await trust.authorities.offer(chain);
  await trust.setOwn(await certify('self', { role: 'master', by: next }));
  const link = await signSuccession(clusterId, { from: next, to: third }, issuedMs);
  await trust.authorities.offer([link]);
  for (const secret of [null, pair]) {
    const done = await look(trust, secret, { masters: { m1: pair } });
    expect(done.at(-1)).toMatch(/no master renewed .*older/);
    expect(trust.own().by).toBe(next.x);
  }
});

test('as long as only masters of the former authority answer, it asks again, ever more rarely', async () => {
  const trust = await trustOf('self');
  await trust.authorities.offer(chain);
  const { renewal } = renewalOf(trust, null, { masters: { m1: pair } });
  expect(await pausesOf(renewal, 9)).toEqual([5, 10, 20, 40, 80, 160, 320, 600, 600]);
});

test('a node whose new role was certified by a retired authority asks for a certificate', async () => {
  const trust = await trustOf('self');
  const gone = await signRetirement(clusterId, next, [pair.x], issuedMs);
  await trust.follow(
    [
      { kind: 'succession', statement: chain[0] ?? '', atIndex: 1 },
      { kind: 'retirement', statement: gone, atIndex: 9 },
    ],
    [],
  );
  await trust.setOwn(await certify('self', { by: next }));
  expect(await look(trust, null)).toEqual(['settled']);
  const made = await certify('self', { role: 'leecher', change: { gen: 7 } });
  await trust.setIssued([{ peer: 'self', generation: 7, certificate: made, atIndex: 5 }]);
  expect((await look(trust, null)).slice(0, 2)).toEqual(['asked m1', 'asked m2']);
});

test('a master whose clock is days ahead is passed over: another one may have the time', async () => {
  const wallMs = () => late;
  const trust = await trustOf('self', { wallMs });
  const world = { wallMs, masters: { m1: pair, m2: pair }, aheadMs: { m1: 3 * dayMs } };
  expect(await look(trust, null, world)).toEqual(['asked m1', 'asked m2', 'written', 'settled']);
  expect(trust.judge('self').refusal).toBeNull();
});

test('a node whose own clock is wrong asks ever more rarely, and says so', async () => {
  const wallMs = () => issuedMs + 500 * dayMs;
  const trust = await trustOf('self', { wallMs });
  const aheadMs = { m1: -500 * dayMs };
  const { renewal, done } = renewalOf(trust, null, {
    wallMs,
    masters: { m1: pair, m2: null },
    aheadMs,
  });
  expect(await pausesOf(renewal, 4)).toEqual([5, 10, 20, 40]);
  expect(done[2]).toMatch(/no master renewed .* ended .* hours ago by the clock of this machine/);
});

test.each([
  ['a master, which signs it itself', pair, ['settled', 'settled', 'written']],
  ['a worker, which asks for it', null, ['settled', 'asked m1', 'written', 'settled']],
])(
  'certified when the clock was years ahead: %s, has another one at the second look',
  async (...of) => {
    const [, secret, expected] = of;
    const wallMs = () => issuedMs - 700 * dayMs;
    const trust = await trustOf('self', { role: secret ? 'master' : 'worker', wallMs });
    let monoMs = 5;
    const world = { wallMs, monoMs: () => monoMs, masters: { m1: pair } };
    const { renewal, done } = renewalOf(trust, secret, world);
    const pausesS = await pausesOf(renewal, 2, (ms) => {
      monoMs += ms;
    });
    expect([pausesS, done]).toEqual([[600, 600], expected]);
    expect(trust.judge('self').refusal).toBeNull();
  },
);

test('a machine that boots in the past signs nothing before its clock is right', async () => {
  let [wallMs, monoMs] = [0, 5];
  const trust = await trustOf('self', { role: 'master', wallMs: () => wallMs });
  const world = { wallMs: () => wallMs, monoMs: () => monoMs };
  const { renewal, done } = renewalOf(trust, pair, world);
  await pausesOf(renewal, 3, (ms) => {
    [wallMs, monoMs] = [issuedMs, monoMs + ms];
  });
  expect(done).toEqual(['settled', 'settled', 'settled']);
});

test('a cluster founded on the first day of 1970 starts, and is certified anew by the right clock', async () => {
  let wallMs = 20_000;
  const trust = await trustOf('self', { role: 'master', wallMs: () => wallMs });
  const subject = { peerId: 'self', name: 'self', role: 'master', zone: 'z', rank: 0 } as const;
  const claims = claimsFor(clusterId, { ...subject, workersMayLead: true }, wallMs);
  await trust.setOwn(await signCertificate(pair, claims));
  wallMs = issuedMs;
  expect(await look(trust, pair)).toEqual(['settled', 'written']);
  expect(trust.judge('self').refusal).toBeNull();
});

test('a master keeps its certificate while most voters contradict its clock', async () => {
  const wallMs = () => issuedMs + 730 * dayMs;
  const trust = await trustOf('self', { role: 'master', wallMs });
  const { text } = trust.own();
  const done = await look(trust, pair, { wallMs, clockIs: 'contradicted' });
  expect([done.at(-1), trust.own().text]).toEqual([expect.stringContaining('contradict'), text]);
});

test('a certificate from the future is replaced at once if most voters have the same time', async () => {
  const wallMs = () => issuedMs - 730 * dayMs;
  const trust = await trustOf('self', { role: 'master', wallMs });
  expect(await look(trust, pair, { wallMs, clockIs: 'confirmed' })).toEqual(['settled', 'written']);
  expect(trust.judge('self').refusal).toBeNull();
});
