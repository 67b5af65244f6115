/** The incidents of voters that run and can't store or receive entries. */
import { expect, test } from 'vitest';
import { type VoterSituation, voterIncidents } from '#fleet/monitoring/rules/voter-incidents.ts';

function incidentsWith(more: Partial<VoterSituation>, reasonOfW2?: string) {
  const detail = 'the disk of /data has hung for over 10 s';
  const members = ['m1', 'w1', 'w2'].map((name) => {
    const code = name === 'w2' ? reasonOfW2 : undefined;
    const reasons = code ? [{ code, detail, component: 'agent', deduction: 100 }] : [];
    return { name, state: 'alive', isVoter: true, version: '0.8.0', record: { reasons } };
  });
  return voterIncidents({ failureTolerance: 0, members, ...more });
}

test('a hanging disk is one critical incident that names it', () => {
  const incidents = incidentsWith({ stalledVoters: ['w2'], cuts: [['w1', 'w2']] }, 'disk-stalled');
  expect(incidents).toMatchObject([{ code: 'disk-stalled', severity: 'critical', nodes: ['w2'] }]);
  expect(incidents[0]?.text).toMatch(/^On w2, the disk of \/data has hung .* no leader/);
});

test('narrow links with one common end are one incident that blames that end', () => {
  const pairs = [
    ['m1', 'w2'],
    ['w1', 'w2'],
  ];
  const incidents = incidentsWith({ narrowLinks: pairs, cuts: pairs, stalledVoters: ['w2'] });
  expect(incidents).toMatchObject([{ code: 'packets-lost', nodes: ['w2', 'm1', 'w1'] }]);
  expect(incidents[0]?.text).toContain('MTU of the network card or tunnel on w2,');
});

test('a voter that stores nothing for another reason is a warning while others may fail', () => {
  expect(incidentsWith({ stalledVoters: ['w2'], failureTolerance: 1 })).toMatchObject([
    { code: 'voter-stalled', severity: 'warning', nodes: ['w2'] },
  ]);
});

test('a voter that is refused for its release is not also reported as stalled', () => {
  const members = [{ name: 'w2', state: 'alive', isVoter: true, version: '0.6.0', record: null }];
  expect(incidentsWith({ members, stalledVoters: ['w2'] })).toEqual([]);
});
