import { expect, test } from 'vitest';
import {
  copiesWaitMsMax,
  isBack,
  peersWaitMsMax,
  type TurnFacts,
  waitsFor,
} from '#fleet/restarts/rules/turn.ts';

const calm: TurnFacts = { holdsCopies: true, unknownCopies: [], waitedMs: 0 };
const away = { unknownCopies: [{ overdue: false }] };

test.each<[string, string, Partial<TurnFacts>, boolean]>([
  ['a reservation, however long', 'reserved', { waitedMs: copiesWaitMsMax }, true],
  ['a missing leader', 'no-leader', {}, true],
  ['the quorum of two voters', 'quorum', away, false],
  ['the only leader', 'no-heir', away, false],
  ['a pin with one copy', 'pins', {}, false],
  ['a pin whose other holder is away', 'pins', away, true],
  ['the same before the leader reports', 'pins', { unknownCopies: null }, true],
  ['a holder that is given up', 'pins', { unknownCopies: [{ overdue: true }] }, false],
  ['a holder after the limit', 'pins', { ...away, waitedMs: copiesWaitMsMax }, false],
  ['copies that another daemon stores', 'pins', { ...away, holdsCopies: false }, false],
  ['writes that need every node', 'writes', away, false],
  ['writes that need a holder that is away', 'writes-waiting', away, true],
  ['a re-hash', 'rehashing', {}, true],
])('%s (%s, %j) is waited for: %s', (_, code, facts, waits) => {
  expect(waitsFor(code, { ...calm, ...facts })).toBe(waits);
});

test.each([
  [[], 0, false, true],
  [['synced'], peersWaitMsMax, false, false],
  [['peers'], peersWaitMsMax - 1, false, false],
  [['peers'], peersWaitMsMax, false, true],
  [['peers', 'kubo'], peersWaitMsMax, false, false],
  [['running'], 0, true, true],
])('unmet %j after %i ms, stopped %s: back is %s', (unmet, afterMs, isStoppedOnPurpose, back) => {
  expect(isBack({ unmet, afterMs, isStoppedOnPurpose })).toBe(back);
});
