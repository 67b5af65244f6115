import { expect, test } from 'vitest';
import type { Pin } from '#api/client/index.ts';
import { pinsText, pinText } from '#cli/commands/pin.ts';

const plain: Pin = {
  cid: 'bafyone',
  given: 'bafyone',
  name: 'one',
  bytes: 1000,
  blocks: 1,
  min: 2,
  max: 3,
  version: 7,
  labels: {},
  public: false,
  expiresAt: null,
  createdAt: '2026-01-01T00:00:00.000Z',
  allocations: [],
  verified: 2,
  checking: 0,
  copies: [],
};
const special: Pin = {
  ...plain,
  cid: 'bafytwo',
  given: 'bafytwo',
  labels: { team: 'a', note: 'b\n' },
  expiresAt: '2027-01-01T00:00:00.000Z',
};

test('labels and ends are shown where there are any', () => {
  expect(pinText(special)).toContain('\nlabels team=a, note=b?\nends 2027-01-01T00:00:00.000Z\n\n');
  expect(pinText(plain)).not.toMatch(/labels|ends/);
  expect(pinsText([plain])).toMatch(/^CID +NAME +SIZE +COPIES +NODES\n/);
  const [head, first, second] = pinsText([plain, special]).split('\n');
  expect(head).toMatch(/ENDS +LABELS$/);
  expect(first).toMatch(/ -$/);
  expect(second).toMatch(/ 2027-01-01T00:00:00.000Z +team=a, note=b\?$/);
});

test('copies that a new leader has still to check are neither counted nor missing', () => {
  const copy = { peerId: 'p', node: 'worker-1', status: null, verified: null, ageMs: null };
  const checking = { ...plain, verified: null, checking: 1, copies: [copy] };
  expect(pinsText([checking])).toContain(' checking (2 to 3 wanted) ');
  expect(pinText(checking)).toContain('verified copies: checking (2 to 3 wanted), version 7');
  expect(pinText(checking)).toMatch(/not reported +checking /);
  const leaderless = { ...checking, checking: null };
  expect(pinsText([leaderless]) + pinText(leaderless)).not.toContain('checking');
});

test('a list says what the network answered for a pin without any copy', () => {
  const lastError = 'unavailable: no member has it; on the IPFS network: HTTP 502';
  const copies = [{ node: 'worker-1', status: { lastError } }] as Pin['copies'];
  expect(pinsText([{ ...plain, verified: 0, copies }])).toMatch(
    / {2}on the IPFS network: HTTP 502/,
  );
  expect(pinsText([{ ...plain, copies }])).not.toContain('ERROR');
});
