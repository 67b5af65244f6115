/** The sentences for each kind of incident, and that they agree with the planner's rules. */
import { expect, test } from 'vitest';
import { fullStoresAfter } from '#fleet/monitoring/rules/full-stores.ts';
import { incidentsOf } from '#fleet/monitoring/rules/incidents.ts';
import type { CopyOutlook, MemberSituation, Situation } from '#fleet/monitoring/rules/situation.ts';

const minutes = (count: number): number => count * 60_000;
const down = { state: 'failed', lastSeenMs: minutes(4.2), canVote: false } as const;
const noPins = {
  affected: 0,
  refillable: 0,
  unreadable: 0,
  repairable: 0,
  stuck: 0,
  tooFewNodes: 0,
  bound: 0,
  absentNodes: [],
};
const outlook = (counts: Partial<CopyOutlook>): CopyOutlook => ({
  ...noPins,
  copies: null,
  ...counts,
});
const short = outlook({ affected: 60, repairable: 49, copies: { left: 2, min: 3 } });
const leaderSays = (underReplicated: number, forMs = minutes(4.2), cause = 'silent') => ({
  underReplicated,
  fetching: 0,
  unknown: [{ node: 'worker-2', cause, forMs, overdue: forMs >= minutes(10) }],
});
const alert = (rule: string, node: string | null, forMs: number, notifies = true) =>
  ({ rule, node, forMs, notifies, severity: 'warning', detail: 'disk use is 95%' }) as const;

const reporting = (record: Partial<MemberSituation['record']>): Partial<MemberSituation> => ({
  record: { daemons: [], reasons: [], grade: 'healthy', ...record },
});

/** The texts for a cluster of five, whose first three members vote. */
function incidentsWith(
  changes: Record<string, Partial<MemberSituation>>,
  more: Partial<Situation> = {},
) {
  const names = ['master-1', 'master-2', 'worker-1', 'worker-2', 'leecher-1'];
  const members = names.map((name, at): MemberSituation => {
    const role = name.slice(0, -2) as MemberSituation['role'];
    const well = { state: 'alive', lastSeenMs: 0, canVote: true, draining: false } as const;
    const plain = { version: '0.7.0', alarms: [], record: null };
    return { name, role, isVoter: at < 3, ...plain, ...well, ...changes[name] };
  });
  const full = fullStoresAfter(new Map(), { members }, 0);
  return incidentsOf({
    self: 'master-1',
    degradedReason: null,
    quorum: 2,
    failureTolerance: 1,
    members,
    fullStores: [...full.keys()],
    strays: [],
    pause: null,
    repairGraceMs: minutes(10),
    replication: { underReplicated: 0, fetching: 0 },
    outlook: outlook({}),
    alerts: [],
    ...more,
  });
}

const textsOf = (...given: Parameters<typeof incidentsWith>): string[] =>
  incidentsWith(...given).map(({ text }) => text);

const ofDeadWorker = (more: Partial<Situation>): string | undefined =>
  textsOf({ 'worker-2': down }, { outlook: short, replication: leaderSays(49), ...more })[0];

test('a healthy cluster has none, and neither has one with a member that is only suspect', () => {
  expect(textsOf({})).toEqual([]);
  expect(textsOf({ 'worker-2': { state: 'suspect' } })).toEqual([]);
});

test('a dead member: since when, what is at risk, when it is repaired and what to do', () => {
  expect(textsOf({ 'worker-2': down }, { outlook: short, replication: leaderSays(49) })).toEqual([
    'worker-2 has been down for 4 min. 49 pins have 2 of 3 copies; repair starts within 6 min. ' +
      'Start worker-2, or if it is gone for good, run `bellwether forget worker-2`.',
  ]);
});

test.each<[string, Partial<Situation>, string]>([
  [
    'pins at their minimum are not refilled without a free node',
    { outlook: outlook({ affected: 1 }), replication: leaderSays(0) },
    '1 pin has fewer copies than before, but none is below its minimum. Start',
  ],
  [
    'pins at their minimum are refilled',
    { outlook: outlook({ affected: 5, refillable: 5 }), replication: leaderSays(0) },
    '5 pins have fewer copies than before, but none is below its minimum; repair starts within 6 min. Start',
  ],
  [
    'only some of them are refilled',
    { outlook: outlook({ affected: 5, refillable: 2 }), replication: leaderSays(0) },
    'none is below its minimum; for 2 of them, repair starts within 6 min. Start',
  ],
  [
    'refills follow the repairs',
    { outlook: { ...short, refillable: 11 } },
    'repair starts within 6 min. 11 other pins have fewer copies than before, and are refilled after those. Start',
  ],
  [
    'refills go on beside pins that cannot be repaired',
    { outlook: outlook({ affected: 4, unreadable: 3, refillable: 1 }) },
    'on a running node. 1 other pin has fewer copies than before; repair starts within 6 min. Start',
  ],
  [
    'the leader counts more short pins than the allocations explain',
    { outlook: outlook({ affected: 5 }), replication: leaderSays(2) },
    '5 pins have fewer copies than before. Start',
  ],
  [
    'no other node is free',
    { outlook: { ...short, repairable: 0, stuck: 49 } },
    '2 of 3 copies; too few other nodes can take a copy. Start',
  ],
  [
    'some find no node',
    { outlook: { ...short, stuck: 2, copies: null } },
    '51 pins have fewer copies than the minimum; repair starts within 6 min, but for 2 of them',
  ],
  ['a pause', { pause: { by: 'ann', reason: '', forMs: 0 } }, 'waits until the cluster is resumed'],
  ['no leader reports', { replication: null }, 'repair waits for a leader'],
  ['the grace time is over', { replication: leaderSays(49, minutes(10)) }, 'repair proceeds'],
  ['a new leader counts anew', { replication: leaderSays(49, 1000) }, 'within 10 min'],
  ['a leecher takes no commands', { self: 'leecher-1' }, 'forget worker-2` on master-1.'],
])('%s', (_, more, words) => {
  expect(ofDeadWorker(more)).toContain(words);
});

test("an incident whose count is not the leader's gives that too, and the difference", () => {
  const textsAt = (count: number) =>
    textsOf({ 'worker-2': down }, { outlook: short, replication: leaderSays(count) });
  expect(textsAt(40)).toEqual([
    expect.stringMatching(/49 pins have 2 of 3.*allocated.*leader counts 40 pins as under-rep/),
  ]);
  expect(textsAt(51)).toEqual([
    expect.stringMatching(/49 pins have 2 of 3.*leader counts 51 pins as under-replicated/),
    expect.stringMatching(/^2 pins have fewer.* that are down, 51 are under-replicated/),
  ]);
});

test('forget is not proposed where it is refused, or gives up the last copy', () => {
  const lost = { outlook: outlook({ affected: 3, unreadable: 3 }), replication: leaderSays(3) };
  expect(ofDeadWorker(lost)).toBe(
    'worker-2 has been down for 4 min. 3 pins have no copy on a running node. Start worker-2.',
  );
  const lastMaster = { 'master-1': { role: 'worker' }, 'master-2': down } as const;
  expect(textsOf(lastMaster, { failureTolerance: 0 })).toEqual([
    'master-2 has been down for 4 min. If one more voter fails, there may be no leader. ' +
      'Start master-2: without a master, no machine can join and no certificate is renewed.',
  ]);
});

test('a lost quorum is one incident, which names recovery', () => {
  const lost = { degradedReason: 'no-quorum', replication: null, failureTolerance: 0 };
  expect(textsOf({ 'master-2': down, 'worker-1': down }, lost)).toEqual([
    'There is no quorum: master-1 counts 1 of 3 voters and needs 2, so nothing can be changed ' +
      'or repaired. master-2 and worker-1 have been down for 4 min. ' +
      'Start master-2 and worker-1, or check the ' +
      'network. Only if they are gone for good, run `bellwether recover --force-new-epoch`.',
  ]);
  const [full] = textsOf({ 'master-2': { canVote: false }, 'worker-1': { canVote: false } }, lost);
  expect(full).toContain('master-2 and worker-1 cannot vote');
  expect(full).not.toContain('recover');
});

test('a daemon that should run is named with its machine, and one that was stopped is not', () => {
  const kubo = { type: 'ipfs', mode: 'managed', state: 'crash-loop', score: 0, version: null };
  const daemons = [kubo, { ...kubo, type: 'lotus', state: 'stopped', score: null }];
  const alerts = [alert('daemon-down', 'worker-1', minutes(3))];
  expect(textsOf({ 'worker-1': reporting({ daemons }) }, { alerts })).toEqual([
    'kubo on worker-1 keeps crashing. It has been down for 3 min. ' +
      'Run `bellwether daemon logs ipfs --node worker-1` to see why.',
  ]);
  // A leecher may not ask.
  const there = 'Run `bellwether daemon logs ipfs` on worker-1 to see why.';
  expect(textsOf({ 'worker-1': reporting({ daemons }) }, { self: 'leecher-1' })[0]).toContain(
    there,
  );
});

test('pins that lack copies are reported unless they are new, and at once if nodes are too few', () => {
  const replication = { underReplicated: 1, fetching: 0 };
  const since = (forMs: number) => [alert('under-replicated', null, forMs, false)];
  expect(textsOf({}, { replication, alerts: since(2000) })).toEqual([]);
  expect(textsOf({}, { replication, shortRule: { enabled: true } })).toEqual([]);
  expect(textsOf({}, { replication, shortRule: { enabled: false } })).toHaveLength(1);
  expect(textsOf({}, { replication, alerts: since(20_000) })[0]).toMatch(/^1 pin has fewer/);
  const cramped = { replication, alerts: since(0), outlook: outlook({ tooFewNodes: 1 }) };
  expect(textsOf({}, cramped)[0]).toContain('add a machine, or lower the minimum');
});

test('a pin without any copy is critical, and no repair is promised', () => {
  const replication = { underReplicated: 2, fetching: 3 };
  expect(incidentsWith({}, { replication })).toMatchObject([
    { severity: 'warning', text: expect.stringContaining('are being fetched') },
  ]);
  const [lost] = incidentsWith({}, { replication: { ...replication, withoutCopy: 1 } });
  expect(lost?.severity).toBe('critical');
  expect(lost?.text).toMatch(/1 pin has no complete copy.*restore it from a backup/);
  expect(lost?.text).not.toContain('being fetched');
});

test('pins that were just added are no incident, and hide no other', () => {
  const alerts = [alert('under-replicated', null, 20_000, false)];
  const replication = { underReplicated: 2, fetching: 0 };
  expect(textsOf({}, { alerts, replication: { ...replication, arriving: 2 } })).toEqual([]);
  expect(textsOf({}, { alerts, replication: { ...replication, arriving: 1 } })).toHaveLength(1);
});

test('a rule that too few nodes match is named as the cause', () => {
  const replication = { underReplicated: 1, fetching: 0 };
  expect(textsOf({}, { replication, outlook: outlook({ tooFewNodes: 1, bound: 1 }) })[0]).toContain(
    'within the rule: add a machine, change the rule, or lower the minimum',
  );
  expect(textsOf({}, { replication: { underReplicated: 0, fetching: 0, outsideRule: 2 } })).toEqual(
    [expect.stringMatching(/^2 pins have a copy outside the rule.*--state outside-rule/)],
  );
});

test('a rule that names nodes of another cluster is not met by adding any machine', () => {
  const replication = { underReplicated: 1, fetching: 0, outsideRule: 1 };
  const restored = outlook({ tooFewNodes: 1, bound: 1, absentNodes: ['old-1', 'old-2'] });
  const texts = textsOf({}, { replication, outlook: restored });
  const advice = expect.stringMatching(/Rules name old-1 and old-2.*join machines under those/);
  expect(texts).toEqual([advice, advice]);
  expect(texts.join()).not.toContain('add a machine');
});

test('a store that is down is an incident, and one that is starting is not', () => {
  const of = (cause: string) => textsOf({}, { replication: leaderSays(0, minutes(2), cause) });
  expect(of('store-down')[0]).toMatch(/^The copies on worker-2 .* 2 min: .* within 8 min/);
  expect(of('starting')).toEqual([]);
});

test('other alerts name their machine, unless they are silenced or their machine is down', () => {
  const alerts = [alert('disk', 'worker-2', minutes(5)), alert('cpu', 'worker-1', 0, false)];
  expect(textsOf({}, { alerts })).toEqual([
    'worker-2: disk use is 95% (for 5 min). Run `bellwether health worker-2`.',
  ]);
  expect(textsOf({ 'worker-2': down }, { alerts }).join()).not.toContain('disk');
});

test('a stale backup points to the backup', () => {
  const alerts = [alert('backup-stale', null, 0)];
  expect(textsOf({}, { alerts })).toEqual([expect.stringContaining('backup --to TARGET')]);
});

test('the most severe come first', () => {
  const pause = { by: 'ann', reason: 'move', forMs: minutes(200) };
  const changes = { 'master-2': { draining: true }, 'worker-1': { alarms: ['corrupt'] } };
  expect(textsOf(changes, { pause })).toEqual([
    expect.stringMatching(/^The log of worker-1/),
    expect.stringMatching(/^The cluster has been paused by ann for 3 h \(move\)/),
    expect.stringMatching(/^master-2 is draining/),
  ]);
});

test('a crash loop stays an incident during each new try, and a first start is none', () => {
  const kubo = { type: 'ipfs', mode: 'managed', state: 'starting', score: 50, version: null };
  const changes = { 'worker-1': reporting({ daemons: [kubo] }) };
  const alerts = [{ ...alert('daemon-down', 'worker-1', 0), detail: 'kubo keeps crashing' }];
  expect(textsOf(changes, { alerts })[0]).toMatch(/^kubo on worker-1 keeps crashing/);
  expect(textsOf(changes)).toEqual([]);
});

test('each member that is down is given its own downtime', () => {
  const [text] = textsOf({
    'worker-1': { ...down, state: 'left', lastSeenMs: minutes(2) },
    'worker-2': { ...down, lastSeenMs: minutes(30) },
    'leecher-1': { ...down, lastSeenMs: null },
  });
  expect(text).toContain(
    'worker-1 has been stopped for 2 min. worker-2 has been down for 30 min. ' +
      'leecher-1 has not answered since master-1 started.',
  );
});

test('full stores are an incident, but not on a leecher', () => {
  const full = reporting({ figures: { bytes_free: 0 } });
  const remedy =
    'The names stored there give up their day of undo. ' +
    'Free space, raise content.storeBytesMax or add a machine. Run `bellwether usage`.';
  expect(textsOf({ 'worker-2': reporting({ figures: { bytes_free: 900 } }) })).toEqual([
    `worker-2 has no room for more content. New copies go to the other nodes. ${remedy}`,
  ]);
  const all = { 'master-1': full, 'master-2': full, 'worker-1': full, 'worker-2': full };
  expect(textsOf(all)).toEqual([
    'master-1, master-2, worker-1 and 1 more have no room for more content. ' +
      `No node can take an add or a repair. ${remedy}`,
  ]);
  expect(textsOf({ 'leecher-1': full })).toEqual([]);
});

test.each(['content-failed', 'block-damaged', 'file-unusable'])(
  'the reason %s is an incident that names the file and a remedy',
  (code) => {
    const reasons = [{ component: 'agent', code, deduction: 10, detail: 'some/file is bad' }];
    expect(textsOf({ 'worker-2': reporting({ reasons }) })).toEqual([
      expect.stringMatching(/^On worker-2: some\/file is bad\. .*[Rr]epair /),
    ]);
  },
);

test('an unhealthy member is an incident, unless another one names it', () => {
  const detail = 'the event loop was 2000 ms late (99th percentile)';
  const reasons = [{ component: 'agent', code: 'event-loop-stalled', deduction: 60, detail }];
  const unhealthy = { 'worker-2': reporting({ grade: 'unhealthy', reasons }) };
  expect(textsOf(unhealthy)).toEqual([
    `worker-2 is unhealthy: ${detail}. Run \`bellwether health worker-2\`.`,
  ]);
  expect(textsOf(unhealthy, { replication: leaderSays(0, 1000, 'store-down') })).toHaveLength(1);
});

const kuboFailing = (detail: string): Partial<MemberSituation> =>
  reporting({
    daemons: [{ type: 'ipfs', mode: 'managed', state: 'cooling-down', score: 0, version: null }],
    reasons: [{ component: 'ipfs', code: 'daemon-cooling-down', deduction: 100, detail }],
  });

test('a kubo that has lost its repository: the folder, and both ways out', () => {
  const lost = kuboFailing('its repository is gone from /mnt/ipfs. Mount its disk. To go on wi');
  expect(textsOf({ 'worker-2': lost })).toEqual([
    'kubo on worker-2 is not started: its repository is gone from /mnt/ipfs. Mount its disk, and ' +
      'run `bellwether daemon start ipfs --force --node worker-2`. To go on without it, first ' +
      'delete daemons/ipfs/known-home in the data folder.',
  ]);
});

test('a damaged repository: the remedy that the daemon reports', () => {
  const [text] = textsOf({ 'master-1': kuboFailing('its repository is damaged: so. Do this') });
  expect(text).toContain('damaged: so. Do this. Then run `bellwether daemon start ipfs --force`.');
});

test.each([
  ['log-behind', 'Use another node'],
  ['leader-rarely-acts', 'set timing.preset to wan'],
  ['content-unwritable', 'fails every write'],
])('the health reason %s is an incident with a remedy', (code, words) => {
  const reasons = [{ component: 'agent', code, deduction: 0, detail: 'why' }];
  const [text] = textsOf({ 'master-2': reporting({ reasons }) });
  expect(text).toMatch(new RegExp(`^On master-2: why\\. .*${words}`));
});

test('a wrong clock is named with its difference, from both sides', () => {
  const aheadMs = minutes(21 * 1440);
  const behind = { name: 'master-2', aheadMs: -aheadMs, isRefused: true };
  expect(textsOf({}, { clocks: { majorityAheadMs: 0, others: [behind] } })).toEqual([
    expect.stringMatching(/^The clock of master-2 is 21 days behind that of master-1\. Cert.*NTP/),
  ]);
  const others = ['master-2', 'worker-1'].map((name) => ({ name, aheadMs, isRefused: true }));
  const clocks = { majorityAheadMs: aheadMs, others };
  expect(textsOf({ 'worker-1': down }, { clocks, degradedReason: 'no-leader' })).toEqual([
    expect.stringMatching(/^The clock of master-1 is 21 days behind those of most voters\./),
  ]);
});

test('a certificate that has not begun is named, unless the clock is known to be wrong', () => {
  const clocks = { majorityAheadMs: 0, others: [], certificateEarlyMs: minutes(729 * 1440) };
  expect(textsOf({}, { clocks })).toEqual([
    expect.stringMatching(/^The certificate of master-1 begins only in 729 days: its clock/),
  ]);
  expect(textsOf({}, { clocks: { ...clocks, majorityAheadMs: minutes(730 * 1440) } })).toEqual([
    expect.stringMatching(/^The clock of master-1/),
  ]);
});

test.each(['no-quorum', 'no-leader'])(
  'an expired certificate replaces %s, and calls no member down',
  (degradedReason) => {
    const clocks = { majorityAheadMs: 0, others: [], certificateLateMs: minutes(3 * 1440) };
    expect(textsOf({ 'master-2': down, 'worker-1': down }, { clocks, degradedReason })).toEqual([
      expect.stringMatching(/^The certificate of master-1 expired 3 days ago, .* start a master/),
    ]);
  },
);

test('a voter that is cut from another does not claim that an election is running', () => {
  const cut = { self: 'worker-1', degradedReason: 'no-leader', cuts: [['master-1', 'worker-1']] };
  expect(textsOf({}, cut)).toContainEqual(
    expect.stringMatching(/^worker-1 knows no leader, and has no link to master-1\./),
  );
});

test('old versions that pile up are a warning, with what they wait for', () => {
  expect(textsOf({}, { namesHeldBack: ['app', 'logs'] })).toEqual([
    expect.stringMatching(
      /versions of @app and 1 other name are not .* `bellwether pin status @app`/,
    ),
  ]);
  const pause = { by: 'root', reason: '', forMs: minutes(90) };
  expect(textsOf({}, { namesHeldBack: ['app'], pause })[0]).toMatch(/of @app are not .* resumed/);
});

test('a planned restart of kubo is no incident, and a kubo that is cut off is one', () => {
  const kubo = (code: string) => ({
    'worker-2': reporting({
      daemons: [{ type: 'ipfs', mode: 'managed', state: 'running', score: 100, version: null }],
      reasons: [{ component: 'ipfs', code, deduction: 0, detail: 'why' }],
    }),
  });
  const away = { replication: leaderSays(3, 20_000, 'store-down') };
  expect(textsOf(kubo('daemon-restarting'), away)).toEqual([]);
  expect(textsOf(kubo('daemon-check-failed'), away)).toHaveLength(2);
  expect(textsOf(kubo('daemon-cut-off'))).toEqual([
    expect.stringMatching(/^kubo on worker-2: why\. Open that port.* --node worker-2/),
  ]);
});

test('repaired damage leads to the status of its node, since the health score omits it', () => {
  const damaged = { 'worker-1': reporting({ figures: { damage_repairs: 1 } }) };
  const [text] = textsOf(damaged, { alerts: [alert('storage-damage', 'worker-1', 0)] });
  expect(text).toContain('Check the disk of worker-1. Run `bellwether status` there');
});

test('a detached state is named with a remedy that publishes nothing', () => {
  const detached = [{ name: 'home', cid: 'bafyold', node: 'worker-2' }];
  expect(textsOf({}, { replication: { underReplicated: 0, fetching: 0, detached } })).toEqual([
    expect.stringMatching(/^worker-2 has bafyold, .* @home\..*`bellwether name history @home`/),
  ]);
});

test("a full disk leads to a renewal of Lotus, unless the members' chains differ", () => {
  const head = { network: 'mainnet', genesis: 'main', height: 9, epochsBehind: 0, marks: [] };
  function adviceIf(state: string): string {
    const chain = { ...head, state, isMoving: true, addresses: [], canExport: false };
    const changes = { 'worker-1': reporting({ figures: { lotus_disk_percent: 95 }, chain }) };
    return textsOf(changes, { alerts: [alert('disk', 'worker-1', 0)] }).join();
  }
  expect(adviceIf('synced')).toMatch(/daemon renew lotus.* in time, which fetches a snapshot/);
  expect(adviceIf('disputed')).not.toContain('renew');
});

test('writes that can get too few copies are critical', () => {
  const failing = (copiesMin: number) =>
    incidentsWith({ 'worker-2': down }, { copiesMin }).filter(
      ({ code }) => code === 'writes-failing',
    );
  expect(failing(3)).toEqual([]);
  expect(failing(9)).toMatchObject([
    { severity: 'critical', nodes: ['worker-2'], text: expect.stringContaining('needs 4 copies') },
  ]);
});

test('a cluster of one lacks copies only of pins that have none', () => {
  const well = { state: 'alive', lastSeenMs: 0, canVote: true, draining: false } as const;
  const only = { name: 'master-1', role: 'master', version: '0.8.0', isVoter: true } as const;
  const alone = (failed: number): Partial<Situation> => ({
    members: [{ ...only, ...well, alarms: [], record: null }],
    copiesMin: 2,
    replication: { underReplicated: 5, fetching: 0, failed },
    outlook: outlook({ tooFewNodes: 5 }),
  });
  expect(textsOf({}, alone(0))).toEqual([]);
  expect(textsOf({}, alone(1))).toEqual([expect.stringContaining('1 pin has fewer copies')]);
  const restored = {
    ...alone(0),
    outlook: outlook({ tooFewNodes: 5, bound: 1, absentNodes: ['m9'] }),
  };
  expect(textsOf({}, restored)).toEqual([expect.stringMatching(/^1 pin has .*Rules name m9/)]);
});

test('a member of a refused release is named with the way to upgrade, and not as down', () => {
  expect(textsOf({ 'worker-1': { version: '0.6.0', state: 'failed' } })).toEqual([
    'worker-1 runs release 0.6.0, and is refused by master-1, which needs 0.7 or later. Either ' +
      'upgrade node by node to 0.7.0 first, or stop all nodes and upgrade them together.',
  ]);
});
