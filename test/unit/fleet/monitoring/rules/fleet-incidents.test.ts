import { expect, test } from 'vitest';
import {
  type Exposure,
  type FleetSituation,
  fleetIncidents,
} from '#fleet/monitoring/rules/fleet-incidents.ts';

type Member = FleetSituation['members'][number];

const member = (name: string, codes: readonly string[] = [], sends = 'new'): Member => ({
  name,
  record: {
    reasons: codes.map((code) => ({ code, component: 'agent', deduction: 0, detail: 'DETAIL' })),
    networkKeys: { accepts: [sends], sends, file: null },
  },
});

const incidentsOf = (exposure: Partial<Exposure>, ...members: Member[]) =>
  fleetIncidents({
    members,
    exposure: { ofKey: [], ofSecret: [], shutOut: [], key: 'new', ...exposure },
  });

const saying = (words: string) => ({ text: expect.stringContaining(words) });

test('the rotation is named until no running member has a daemon on the previous key', () => {
  expect(incidentsOf({ ofKey: ['w1'] })).toMatchObject([saying('network-key rotate')]);
  expect(incidentsOf({ ofSecret: ['w1'] })).toMatchObject([saying('can still read the pinset')]);
  const late = [member('a', ['previous-key']), member('b', [], 'old')];
  const others = [member('c'), { name: 'down', record: null }];
  const rotated = { shutOut: ['w1'] };
  expect(incidentsOf(rotated, ...late, ...others)).toMatchObject([{ nodes: ['b', 'a'] }]);
  expect(incidentsOf(rotated, ...others)).toEqual([]);
  expect(incidentsOf({}, ...late)).toEqual([]);
});

test('an unknown peer is one incident, and a warning while a removed machine has the keys', () => {
  const members = [member('a', ['unknown-peer']), member('b', ['unknown-peer'])];
  const told = { code: 'unknown-peer', nodes: ['a', 'b'], ...saying('DETAIL') };
  expect(incidentsOf({}, ...members)).toMatchObject([{ ...told, severity: 'info' }]);
  expect(incidentsOf({ ofKey: ['w1'] }, ...members)[1]).toMatchObject({ severity: 'warning' });
});

test('a turn that is overdue names its member', () => {
  expect(incidentsOf({}, member('a', ['turn-overdue']), member('b'))).toMatchObject([
    { code: 'turn-overdue', nodes: ['a'], ...saying('daemon ls --node a') },
  ]);
});
