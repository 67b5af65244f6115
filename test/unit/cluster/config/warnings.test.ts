/** Single machines and settings that will be missed, before they are. */
import { expect, test } from 'vitest';
import { type Role, rightsOf } from '#base/wire/cluster/member.ts';
import type { Config } from '#cluster/config/config.ts';
import { majorityWarnings, warningsOf } from '#cluster/config/warnings.ts';

const config = { announce: [], content: { port: 0 }, role: 'master' } as unknown as Config;
const outside = ['/ip4/192.0.2.1/tcp/4101'];

function codesFor(roles: readonly Role[], workersMayLead = true): string[] {
  const members = roles.map((role, i) => {
    return { name: `${role}-${i}`, role, zone: 'a', leads: rightsOf(role, workersMayLead).leads };
  });
  return warningsOf(config, members, 'a').map(({ code }) => code);
}

test.each([
  [['master'], true, ['only-leader']],
  [['master', 'witness', 'leecher'], true, ['only-leader']],
  [['master', 'worker', 'worker'], false, ['only-leader']],
  [['master', 'worker', 'worker'], true, ['only-master']],
  [['worker', 'worker'], true, ['no-master']],
  [['master', 'master'], false, []],
  [[], true, []],
] as const)('%s, workers may lead: %s', (roles, workersMayLead, codes) => {
  expect(codesFor(roles, workersMayLead)).toEqual(codes);
});

test('a member that has no vote because nobody can dial it is named', () => {
  const [one, ...others] = warningsOf(config, [], 'a', ['m2', 'm3']);
  expect([one?.code, others]).toEqual(['not-dialable', []]);
  expect(one?.detail).toContain('m2, m3');
});

test('the warning names the machine, and what to do', () => {
  const [warning] = warningsOf(
    config,
    [{ name: 'm1', role: 'master', zone: 'a', leads: true }],
    'a',
  );
  expect(warning?.detail).toBe('if m1 is lost for good, nobody can lead');
  expect(warning?.remedy).toContain('add a second master: run token create --role master on m1');
});

test.each([
  ['announce alone', { announce: outside }, ['content-not-announced']],
  ['with a port for content', { announce: outside, content: { port: 4102 } }, []],
  ['a witness, which has no content', { announce: outside, role: 'witness' }, []],
  ['neither', {}, []],
])('%s', (_, change, codes) => {
  expect(warningsOf({ ...config, ...change } as Config, [], 'a').map(({ code }) => code)).toEqual(
    codes,
  );
});

test('a zone that is configured but not certified is reported, with the remedy', () => {
  const members = ['m1', 'm2'].map((name) => {
    return { name, role: 'master', zone: 'a', leads: true } as const;
  });
  const told = (zone: string, certified = 'a') =>
    warningsOf({ ...config, nodeId: 'm1', zone }, members, certified);
  expect(told('a')).toEqual([]);
  expect(told('b')).toMatchObject([{ code: 'zone-not-certified' }]);
  expect(told('b', 'b')).toEqual([]); // the certificate was changed since the start
  expect(told('b')[0]?.remedy).toContain('role set m1 master --zone b');
});

test.each([
  ['aab', 'aab', ['zone a has 2 of 3 voters, so its loss costs the quorum']],
  ['aaab', 'aaa', ['zone a has 3 of 3 voters, so its loss costs the quorum']],
  ['aabc', 'abc', []],
  ['aaa', 'aaa', []],
])('members in the zones %s with voters in %s', (all, voting, expected) => {
  const inZones = (zones: string) =>
    [...zones].map((zone) => ({ name: zone, role: 'master' as const, leads: true, zone }));
  const warnings = majorityWarnings(inZones(all), inZones(voting));
  expect(warnings.map(({ detail }) => detail)).toEqual(expected);
});
