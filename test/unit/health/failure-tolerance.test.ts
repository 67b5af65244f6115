/** Only voters that take part in decisions are worth something when others are lost. */
import { expect, test } from 'vitest';
import { canVote, failureTolerance, type Voter } from '../../../src/health/failure-tolerance.ts';

const sound: Voter = {
  state: 'alive',
  reported: [null],
  alarms: [],
  strayed: false,
  refusal: null,
};

test('who is alive and can not vote does not count', () => {
  expect(canVote(sound)).toBe(true);
  expect(canVote({ ...sound, reported: ['draining', 'disk-low'] })).toBe(true);
  expect(canVote({ ...sound, refusal: 'certificate-missing' })).toBe(true);
  const out: Partial<Voter>[] = [
    { state: 'suspect' },
    { state: 'left' },
    { alarms: ['identity-clash'] },
    { strayed: true },
    { refusal: 'certificate-revoked' },
    { refusal: 'certificate-expired' },
    ...['corrupt', 'store-failed', 'store-not-writable'].map((word) => ({ reported: [word] })),
  ];
  for (const change of out) expect(canVote({ ...sound, ...change })).toBe(false);
});

test('as many may be lost as both halves of a change can spare', () => {
  const without =
    (...gone: string[]) =>
    (peer: string) =>
      !gone.includes(peer);
  const three = { voters: ['a', 'b', 'c'], outgoing: null };
  expect(failureTolerance(three, without())).toBe(1);
  expect(failureTolerance(three, without('b'))).toBe(0);
  expect(failureTolerance(three, without('b', 'c'))).toBe(0);
  expect(failureTolerance({ voters: [], outgoing: null }, without())).toBe(0);
  const changing = { voters: ['a', 'b', 'd'], outgoing: ['a', 'b', 'c'] };
  expect(failureTolerance(changing, without())).toBe(1);
  expect(failureTolerance(changing, without('c'))).toBe(0);
});
