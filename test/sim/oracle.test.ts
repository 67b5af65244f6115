/** The dumb second implementation of sessions, registers and pins. */
import { expect, test } from 'vitest';
import {
  type CommandResult,
  decodeResult,
  encodeEnvelope,
  encodeResult,
  type SimpleCommand,
} from '#base/wire/cluster/command.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { createOracle } from './oracle.ts';

const session = 'a'.repeat(32);
const ok = (index: number, version: number | null): CommandResult => ({
  ok: true,
  index,
  version,
  value: null,
});
const open: SimpleCommand = { type: 'session.open', node: 'n' };
const cid = 'bafysimulated';
const pin: SimpleCommand = {
  type: 'pin.put',
  cid,
  name: '',
  bytes: 1,
  blocks: 1,
  min: 1,
  max: 1,
  labels: {},
  expiresAtMs: null,
  expectedVersion: null,
};
const resume: SimpleCommand = { type: 'pause.clear' };

function allocate(expectedVersion: number, ...peers: string[]): SimpleCommand {
  return {
    type: 'allocation.set',
    cid,
    peers,
    expectedVersion,
    reliesOn: [],
    term: 1,
    reason: '',
  };
}

function put(expectedVersion: number | null): SimpleCommand {
  return { type: 'index.put', index: 'peer_lists', key: 'k', value: {}, expectedVersion };
}

function entry(index: number, seq: number, command: SimpleCommand): Entry {
  const data = encodeEnvelope({ v: 1, session, seq, atMs: 0, idempotency: null, command });
  return { index, term: 1, kind: 'command', data, hash: '' };
}

/** An oracle that takes one entry after the other. */
function asked() {
  const oracle = createOracle();
  let index = 0;
  const ask = (seq: number, command: SimpleCommand): CommandResult | null => {
    index += 1;
    const answer = oracle.take(entry(index, seq, command));
    return answer && decodeResult(answer);
  };
  return { oracle, ask };
}

test('answers what a catalog must answer', () => {
  const { oracle, ask } = asked();
  expect(ask(0, open)).toEqual(ok(1, null));
  expect(ask(1, put(null))).toEqual(ok(2, 2));
  // The same sequence again: the same answer, and nothing is written.
  expect(ask(1, put(null))).toEqual(ok(2, 2));
  expect(ask(2, put(1))).toMatchObject({ ok: false, code: 'conflict', version: 2 });
  expect(ask(3, put(2))).toEqual(ok(5, 5));
  expect([1, 2, 4, 5].map((index) => oracle.versionAt('peer_lists/k', index))).toEqual([
    0, 2, 2, 5,
  ]);
});

test('knows where the copies of a pin may go', () => {
  const { oracle, ask } = asked();
  ask(0, open);
  expect(ask(1, allocate(0, 'n'))).toMatchObject({ code: 'conflict', version: 0 });
  ask(2, pin);
  expect(oracle.allocationAt(cid, 3)).toBe(0);
  expect(ask(3, allocate(0, 'n'))).toEqual(ok(4, 4));
  expect(ask(4, allocate(0, 'n'))).toMatchObject({ code: 'conflict', version: 4 });
  expect(ask(5, allocate(4, 'm'))).toMatchObject({ code: 'bad-request' });
  expect([2, 3, 6].map((index) => oracle.allocationAt(cid, index))).toEqual([null, 0, 4]);
});

test('leaves the words of some refusals to a real catalog, which may do nothing else', () => {
  const { oracle, ask } = asked();
  ask(0, open);
  expect(ask(1, resume)).toBeNull();
  const refusal = encodeResult({ ok: false, index: 2, code: 'not-found', detail: 'no pause' });
  expect(oracle.compare(refusal)).toBeNull();
  expect(oracle.compare(refusal)).toBe('nobody asked');
  expect(ask(1, resume)).toEqual(decodeResult(refusal));
  expect(ask(2, resume)).toBeNull();
  expect(oracle.compare(encodeResult(ok(4, 4)))).toMatch(/refused/);
});
