import { expect, test } from 'vitest';
import { defaultRules } from '#base/wire/fleet/alert-rules.ts';
import { conditionsOf, type Facts } from '#fleet/monitoring/rules/conditions.ts';
import { factsWith, inDays, type Report, report, resources } from '../facts.ts';

const found = (facts: Facts, rules = defaultRules): string[] =>
  conditionsOf(facts, rules).map(({ rule, node, detail }) => `${rule} ${node}: ${detail}`);

const reporting = (change: Partial<Report>): Facts => factsWith({ record: report(change) });
const using = (change: object): Facts => reporting({ resources: { ...resources, ...change } });
const daemon = (type: string, state: string, figures = {}, score: number | null = 50): Facts =>
  reporting({ daemons: [{ type, mode: 'managed', state, score, version: null }], figures });
const follower = (figures: object): Facts => daemon('ipfs_cluster_follow', 'running', figures);
const corrupt = { component: 'agent', code: 'corrupt', deduction: 100, detail: 'entry 7' };

test.each<[string, Facts]>([
  ['no-leader a: a has no leader: there is no quorum', factsWith({}, { leaderless: 'no-quorum' })],
  ['member-failed b: b does not answer', factsWith({ state: 'failed' })],
  ['member-failed b: b was stopped and has not returned', factsWith({ state: 'left' })],
  ['member-failed b: null', factsWith({ state: 'suspect' })],
  [
    'no-failure-tolerance null: there may be no leader if 1 more of the 3 voters fails',
    factsWith({}, { failureTolerance: 0 }),
  ],
  [
    'under-replicated null: 1 pin below the minimum of copies',
    factsWith({}, { underReplicated: 1 }),
  ],
  ['under-replicated null: null', factsWith({}, { underReplicated: null })],
  ['disk b: disk use is 90.1%, above 90%', using({ diskPercent: 90.1 })],
  ['memory b: memory use is 95%, above 90%', using({ memoryPercent: 95 })],
  ['cpu b: processor use is 100%, above 90%', using({ cpuPercent: 100 })],
  ['cpu b: null', using({ cpuPercent: null })],
  ['daemon-down b: kubo keeps crashing', daemon('ipfs', 'crash-loop')],
  ['daemon-down b: null', daemon('ipfs', 'starting')],
  [
    'lotus-behind b: the chain head is 11 epochs behind',
    daemon('lotus', 'running', { lotus_epochs_behind: 11 }),
  ],
  ['lotus-behind b: null', daemon('lotus', 'running')],
  [
    'follower-out-of-sync b: ipfs-cluster-follow lacks 2 pins',
    follower({ follower_connected: 1, follower_pins_missing: 2 }),
  ],
  [
    'follower-out-of-sync b: ipfs-cluster-follow is connected to no trusted peer',
    follower({ follower_connected: 0 }),
  ],
  [
    'certificate-expiring b: the certificate expires within 13 days',
    reporting({ figures: { certificate_expires: inDays(13) } }),
  ],
  ['certificate-expiring b: null', factsWith({ record: { ...report(), figures: undefined } })],
  [
    'ipns-expiring null: no master has signed the IPNS record of 2 names anew (@a, @b); start a ' +
      'master, or after a restore run name import',
    factsWith(
      {},
      {
        ipnsEnds: [
          { name: 'a', endMs: null },
          { name: 'b', endMs: inDays(2) * 1000 },
          { name: 'c', endMs: inDays(4) * 1000 },
        ],
      },
    ),
  ],
  ['ipns-expiring null: null', factsWith({}, { ipnsEnds: null })],
  [
    'backup-stale null: the last complete backup is 37 h old',
    factsWith({}, { backup: { snapshot: 's', ageMs: 37 * 3_600_000 } }),
  ],
  [
    'backup-stale null: no backup has completed since the timer was installed 2 days ago',
    factsWith({}, { backup: { snapshot: null, ageMs: 48 * 3_600_000 } }),
  ],
  [
    'backup-stale null: the last record is dated 5 h ahead, so its age is unknown',
    factsWith({}, { backup: { snapshot: 's', ageMs: 5 * 3_600_000, isFromFuture: true } }),
  ],
  ['storage-damage b: entry 7', reporting({ reasons: [corrupt] })],
  [
    'storage-damage b: damaged data was found 2 times within an hour',
    reporting({ figures: { damage_repairs: 2 } }),
  ],
])('%s', (expected, facts) => {
  expect(found(facts)).toEqual([expected]);
});

test.each<[string, Facts]>([
  ['a healthy cluster', factsWith()],
  ['a drained member that was stopped', factsWith({ state: 'left', draining: true })],
  ['a single voter', factsWith({}, { voters: 1, failureTolerance: 0 })],
  ['a value at its threshold', using({ diskPercent: 90 })],
  ['a daemon that an operator stopped', daemon('lotus', 'stopped', {}, null)],
  ['the follower of a foreign cluster', follower({ follower_connected: 1 })],
])('%s meets no condition', (_, facts) => {
  expect(found(facts)).toEqual([]);
});

test('nothing is known about the machine of a silent member', () => {
  const conditions = found(factsWith({ state: 'failed', record: null }));
  expect(conditions).toEqual(expect.arrayContaining(['disk b: null', 'daemon-down b: null']));
});

test('a rule follows its settings', () => {
  const disk = { ...defaultRules.disk, threshold: 49 };
  expect(found(factsWith(), { ...defaultRules, disk })).toHaveLength(3);
  expect(found(factsWith(), { ...defaultRules, disk: { ...disk, enabled: false } })).toEqual([]);
});

test.each([
  ['not-reported', 5000, []],
  ['not-reported', 60_000, ['storage-damage']],
  ['store-down', 5000, ['storage-damage']],
])('overdue copies that are %s for %i ms raise %j', (cause, forMs, rules) => {
  const facts = factsWith({}, { overdue: [{ node: 'b', cause, forMs }] });
  expect(conditionsOf(facts, defaultRules).map(({ rule }) => rule)).toEqual(rules);
});
