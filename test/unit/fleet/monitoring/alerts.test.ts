/** Two nodes' alerting on one shared row and a virtual clock, with receivers in memory. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { encode } from '#base/wire/encoding/cbor.ts';
import { defaultRules } from '#base/wire/fleet/alert-rules.ts';
import type { MonitoringRows } from '#base/wire/fleet/monitoring-rows.ts';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';
import type { RequestHandler } from '#cluster/trust/api.ts';
import { createAlerting } from '#fleet/monitoring/alerts.ts';
import { announcedOf } from '#fleet/monitoring/notify/receivers.ts';
import { type RelayDeps, type SendThrough, startRelay } from '#fleet/monitoring/notify/relay.ts';
import type { Facts } from '#fleet/monitoring/rules/conditions.ts';
import { factsWith, wallMs } from './facts.ts';

const hook = (name: string, more: Partial<ReceiverConfig> = {}): ReceiverConfig => {
  return { type: 'webhook', url: `http://${name}.example/secret`, name, ...more };
};
const failed = factsWith({ state: 'failed' });

type Name = 'a' | 'c';

/** `a` has the `receivers`, and `c` has those `ofOther`. */
function createWorld(receivers = [hook('ops')], ofOther = receivers) {
  const receiversOf = (name: string): ReceiverConfig[] => (name === 'a' ? receivers : ofOther);
  const served = new Map<string, RequestHandler>();
  const world = {
    nowMs: 0,
    wallStepMs: 0,
    leader: 'a' as string | null,
    term: 1,
    canCommit: true,
    commits: 0,
    rows: {
      settings: { values: {}, changes: [] },
      silences: { silences: [] },
      alerts: { alerts: [], deliveries: [] },
      backup: { last: null, schedule: null, targets: [] },
    } as MonitoringRows,
    down: new Set<string>(),
    behaviour: new Map<string, 'refuses' | 'hangs'>(),
    refusals: new Map<string, number>(),
    mailed: [] as string[],
    attempts: [] as number[],
    got: [] as string[],
    events: [] as string[],
  };
  function relayOf(self: Name): SendThrough {
    const node = {
      peers: {
        serve: (_name: string, _need: string, answer: RequestHandler) => served.set(self, answer),
      },
      leadership: { view: () => world },
      directory: { byName: (peerId: string) => ({ peerId }) },
      mesh: {
        request: async (peer: string, _name: string, body: Uint8Array) =>
          served.get(peer)?.(self, body),
      },
    } as unknown as RelayDeps['node'];
    return startRelay({
      node,
      self,
      cluster: 'test',
      receivers: receiversOf(self),
      send: async ({ name = '', to = [], secretFile }, { alerts }) => {
        if (secretFile === 'missing') throw new Error("missing can't be read");
        world.attempts.push(world.nowMs);
        if (world.behaviour.get(name) === 'refuses') throw new Error('HTTP status 500');
        if (world.behaviour.get(name) === 'hangs') await new Promise(() => undefined);
        for (const { rule, state } of alerts) world.got.push(`${self}>${name} ${rule} ${state}`);
        world.mailed.push(...to.filter((one) => !world.refusals.has(one)));
        return to.flatMap((recipient) => {
          const code = world.refusals.get(recipient);
          return code ? [{ recipient, reason: String(code), isTemporary: code < 500 }] : [];
        });
      },
    });
  }
  const nodeOf = (self: Name) =>
    createAlerting({
      config: { receivers: receiversOf(self), rules: defaultRules },
      self,
      clock: {
        now: () => ({ monoMs: world.nowMs, skippedMs: 0 }),
        wallMs: () => wallMs + world.nowMs + world.wallStepMs,
      },
      rows: {
        now: () => world.rows,
        index: () => world.commits,
        put: async (name, value) => {
          if (!world.canCommit) return false;
          world.rows = { ...world.rows, [name]: value };
          world.commits += 1;
          return true;
        },
      },
      appliedIndex: () => world.commits,
      actingTerm: () => (world.leader === self ? world.term : null),
      others: () =>
        ['a', 'c']
          .filter((name) => name !== self && !world.down.has(name))
          .map((name) => ({ name, receivers: receiversOf(name).map(announcedOf) })),
      send: relayOf(self),
      event: (type) => void (self === 'a' && world.events.push(type)),
      trigger: () => undefined,
      onFailure: (text) => expect.unreachable(text),
    });
  const nodes = { a: nodeOf('a'), c: nodeOf('c') };
  /** Two rounds a second, the second of which stands for the triggered one. */
  async function run(seconds: number, facts: Facts): Promise<void> {
    for (let round = 0; round < 2 * seconds; round++) {
      if (round % 2 === 0) world.nowMs += 1000;
      for (const [self, node] of Object.entries(nodes)) node.round({ ...facts, self });
      await nextTurn();
    }
  }
  const states = (name: Name): string[] => nodes[name].report().alerts.map((one) => one.state);
  return Object.assign(world, { nodes, served, run, states });
}

test('a failed member fires after 30 s, and is sent once and resolved once', async () => {
  const world = createWorld();
  await world.run(30, failed);
  expect([world.states('c'), world.got, world.commits]).toEqual([['pending'], [], 0]);
  await world.run(100, failed);
  expect(world.states('c')).toEqual(['firing']);
  await world.run(100, factsWith());
  expect(world.states('c')).toEqual(['resolved']);
  expect(world.got).toEqual(['a>ops member-failed firing', 'a>ops member-failed resolved']);
  expect(world.events).toEqual(['alert-firing', 'alert-resolved']);
  expect(world.commits).toBe(4);
  expect(world.nodes.c.report().deliveries).toMatchObject([{ receiver: 'ops', ok: true }]);
  expect(JSON.stringify(world.rows)).not.toContain('secret');
});

test('a condition that ends in time leaves nothing behind', async () => {
  const world = createWorld();
  for (let time = 0; time < 3; time++) {
    await world.run(20, failed);
    await world.run(1, factsWith());
  }
  expect([world.states('a'), world.got, world.commits]).toEqual([[], [], 0]);
});

test('a step of the wall clock does not age a pending alert, known or unknown', async () => {
  const world = createWorld();
  const ages = () =>
    world.nodes.c
      .known()
      .map(({ since }) => wallMs + world.nowMs + world.wallStepMs - Date.parse(since));
  await world.run(3, { ...factsWith(), underReplicated: 2 });
  expect(ages()).toEqual([2000]);
  world.wallStepMs += 240_000;
  expect(ages()).toEqual([2000]);
  await world.run(1, { ...factsWith(), underReplicated: null });
  world.wallStepMs -= 600_000;
  expect(ages()).toEqual([3000]);
});

test('a failover restarts no duration, repeats nothing and resolves nothing unknown', async () => {
  const world = createWorld();
  await world.run(25, failed);
  Object.assign(world, { leader: 'c', term: 2 });
  await world.run(7, failed);
  Object.assign(world, { leader: 'a', term: 3 });
  await world.run(10, factsWith({ state: null, record: null }));
  await world.run(60, failed);
  expect(world.got).toEqual(['c>ops member-failed firing']);
  await world.run(2, factsWith());
  expect(world.got.slice(1)).toEqual(['a>ops member-failed resolved']);
});

test('an alert is not sent before it is committed, nor twice if its mark is not', async () => {
  const world = createWorld();
  world.canCommit = false;
  await world.run(40, failed);
  expect(world.got).toEqual([]);
  world.behaviour.set('ops', 'refuses');
  world.canCommit = true;
  await world.run(1, failed);
  world.behaviour.clear();
  world.canCommit = false;
  await world.run(40, failed);
  expect(world.got).toEqual(['c>ops member-failed firing']);
});

test('a refused delivery backs off, shows on every node and is taken over', async () => {
  const world = createWorld();
  world.behaviour.set('ops', 'refuses');
  await world.run(300, failed);
  const pauses = world.attempts.slice(1).map((atMs, i) => (atMs - (world.attempts[i] ?? 0)) / 1000);
  expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 60, 60, 60]);
  expect(world.commits).toBe(2);
  const shown = { ok: false, detail: 'HTTP status 500', node: 'a' };
  expect(world.nodes.c.report().deliveries).toMatchObject([shown]);
  world.behaviour.clear();
  Object.assign(world, { leader: 'c', term: 2 });
  await world.run(2, failed);
  expect(world.got).toEqual(['c>ops member-failed firing']);
  expect(world.nodes.a.report().deliveries).toMatchObject([{ ok: true, node: 'c' }]);
});

test('a receiver that hangs delays no other, and a minimum severity is kept', async () => {
  const world = createWorld([hook('slow'), hook('pager', { severity: 'critical' })]);
  world.behaviour.set('slow', 'hangs');
  await world.run(130, { ...failed, failureTolerance: 0 });
  await world.run(2, factsWith());
  expect(world.got).toEqual(['a>pager member-failed firing', 'a>pager member-failed resolved']);
  world.nodes.a.stop();
});

test('a silence holds an alert back until it ends, but not a resolution', async () => {
  const world = createWorld();
  const silence = (node: string | null, seconds: number): void => {
    const untilMs = wallMs + world.nowMs + seconds * 1000;
    const silences = [{ id: 'x', rule: 'member-failed', node, untilMs, reason: '' }];
    world.rows = { ...world.rows, silences: { silences } };
  };
  silence('b', 60);
  await world.run(50, failed);
  expect(world.nodes.c.report().alerts).toMatchObject([{ state: 'firing', silenced: true }]);
  expect(world.got).toEqual([]);
  await world.run(12, failed);
  silence(null, 60);
  await world.run(2, factsWith());
  expect(world.got).toEqual(['a>ops member-failed firing', 'a>ops member-failed resolved']);
});

test('without a leader each node sends no-leader, and lists the other alerts', async () => {
  const world = createWorld();
  world.leader = null;
  await world.run(40, { ...failed, leaderless: 'no-quorum' });
  expect(world.states('c')).toEqual(['firing', 'firing']);
  expect(world.got).toEqual(['a>ops no-leader firing', 'c>ops no-leader firing']);
  Object.assign(world, { leader: 'a', term: 2 });
  await world.run(5, factsWith());
  expect(world.got.slice(2)).toEqual(['a>ops no-leader resolved', 'c>ops no-leader resolved']);
});

test('Alertmanager gets a firing alert every minute, at no cost to the log', async () => {
  const world = createWorld([hook('am', { type: 'alertmanager' })]);
  await world.run(220, failed);
  expect([world.got.length, world.commits]).toEqual([4, 2]);
});

test('a storm of alerts fits into a log entry', async () => {
  const hooks = Array.from({ length: 32 }, (_, i) => hook(`r${i}`));
  const world = createWorld(hooks.slice(0, 16), hooks.slice(16));
  const storm = (tag: string): Facts => ({
    ...failed,
    members: Array.from({ length: 400 }, (_, i) => {
      return { name: `${tag}${i}`.padEnd(63, 'x'), state: 'failed', draining: false, record: null };
    }),
  });
  for (const tag of ['a', 'b']) {
    await world.run(1, storm(tag));
    world.nowMs += 30_000;
    await world.run(2, storm(tag));
    for (let i = 0; i < 32; i++) world.behaviour.set(`r${i}`, 'refuses');
  }
  expect(world.rows.alerts.alerts).toHaveLength(600);
  expect(encode(world.rows.alerts).length).toBeLessThan(512 * 1024);
});

test('without a leader, what still fires is repeated to Alertmanager and to nobody else', async () => {
  const world = createWorld([hook('ops'), hook('am', { type: 'alertmanager' })]);
  const repeats = (): string[] => world.got.splice(0).filter((one) => one.includes('member-'));
  await world.run(40, failed);
  expect(repeats()).toEqual(['a>ops member-failed firing', 'a>am member-failed firing']);
  world.leader = null;
  await world.run(330, { ...failed, leaderless: 'no quorum' });
  const repeated = repeats();
  expect(new Set(repeated)).toEqual(
    new Set(['a>am member-failed firing', 'c>am member-failed firing']),
  );
  expect(repeated.filter((one) => one.startsWith('c>')).length).toBeGreaterThanOrEqual(6);
  await world.run(130, { ...factsWith(), leaderless: 'no quorum' });
  expect(repeats()).toEqual([]);
});

test('a refused recipient is shown, and only one that was put off is tried again', async () => {
  const world = createWorld([hook('mail', { type: 'email', to: ['gone', 'busy', 'well'] })]);
  world.refusals.set('gone', 550).set('busy', 451);
  await world.run(31, failed);
  expect(world.nodes.a.report().deliveries).toMatchObject([
    { ok: false, detail: 'refused: gone (550), busy (451); the others got it' },
  ]);
  expect(world.events).toContain('alert-delivery-failed');
  await world.run(20, failed);
  world.refusals.delete('busy');
  await world.run(200, failed);
  expect(world.mailed).toEqual(['well', 'busy']);
});

test('an alert that ends without a leader does not fire again when one is back', async () => {
  const world = createWorld();
  await world.run(40, failed);
  world.leader = null;
  await world.run(2, { ...factsWith(), leaderless: 'no-quorum' });
  Object.assign(world, { leader: 'c', term: 2 });
  await world.run(5, factsWith());
  expect(world.events).toEqual(['alert-firing', 'alert-resolved']);
});

test("an alert reaches each member's receivers once, whoever leads", async () => {
  const shared = (severity: 'info' | 'critical') => hook('both', { severity });
  const world = createWorld([shared('critical')], [shared('info'), hook('ops')]);
  await world.run(130, { ...factsWith(), failureTolerance: 0 });
  Object.assign(world, { leader: 'c', term: 2 });
  await world.run(5, factsWith());
  expect(world.got.map((one) => one.replace(' no-failure-tolerance', ''))).toEqual([
    'a>both firing',
    'c>ops firing',
    'c>both resolved',
    'c>ops resolved',
  ]);
});

test('a leader without receivers has a member send, as soon as that one runs', async () => {
  const world = createWorld([], [hook('ops'), hook('am', { type: 'alertmanager' })]);
  world.down.add('c');
  await world.run(40, failed);
  expect(world.got).toEqual([]);
  world.down.clear();
  await world.run(70, failed);
  expect(world.got.map((one) => one.split(' ')[0])).toEqual(['c>ops', 'c>am', 'c>am']);
  expect(world.nodes.a.report()).toMatchObject({
    deliveries: [{ receiver: 'ops', ok: true, node: 'c' }, { receiver: 'am' }],
    receivers: [],
  });
  expect(JSON.stringify(world.rows)).not.toContain('secret');
});

test('another member that has the receiver sends after a failure', async () => {
  const world = createWorld([hook('ops', { secretFile: 'missing' })], [hook('ops')]);
  await world.run(40, failed);
  expect(world.got).toEqual(['c>ops member-failed firing']);
});

test("a member's failure is shown with its cause, and its mail is not repeated to others", async () => {
  const mail = hook('mail', { type: 'email', to: ['busy', 'well'] });
  const world = createWorld([], [mail, hook('ops', { secretFile: 'missing' })]);
  world.refusals.set('busy', 451);
  await world.run(40, failed);
  expect(world.nodes.a.report().deliveries).toContainEqual(
    expect.objectContaining({ ok: false, node: 'c', detail: "missing can't be read" }),
  );
  world.refusals.clear();
  await world.run(60, failed);
  expect(world.mailed).toEqual(['well', 'busy']);
});

test('a member sends only for its leader, and only to its own receivers', async () => {
  const world = createWorld();
  const ask = (from: string, { id }: { id: string }) =>
    world.served.get('c')?.(from, encode({ id, only: null, alerts: [] }));
  await expect(ask('b', announcedOf(hook('ops')))).rejects.toMatchObject({ code: 'forbidden' });
  await expect(ask('a', announcedOf(hook('other')))).rejects.toMatchObject({ code: 'not-found' });
  expect(world.attempts).toEqual([]);
});
