/** Events and alerts in words name their machine, and pins by their names. */
import { expect, test } from 'vitest';
import { alertText, eventText, notableEvents } from '../../../src/wire/event-text.ts';

const peer = `12D3KooW${'a'.repeat(44)}`;
const cid = `bafy${'b'.repeat(55)}`;
const names = { node: 'm1', names: { [peer]: 'w1', [cid]: 'photos' } };
const event = (type: string, data: Record<string, unknown>) => ({ seq: 1, at: '', type, data });

test.each([
  ['drain.set', { peer }, 'w1 is draining'],
  ['daemon-failed', { daemon: 'ipfs' }, 'kubo on m1 has failed'],
  ['daemon-port', { daemon: 'lotus' }, 'Daemon port: Lotus on m1'],
  ['alert-firing', { rule: 'disk', node: 'w1' }, 'Alert disk fires on w1'],
  [
    'copy-forgotten',
    { cid, count: 7, reason: 'allocated-elsewhere' },
    'm1 freed its spare copy of "photos" and 6 more',
  ],
  ['plan-allocate', { cid, peers: [peer] }, 'Copies of "photos" go to w1'],
  ['content-pin-lost', { cid: `${cid}c` }, 'Content pin lost on m1: bafybbbbb…bbbbbbc'],
  ['mesh-healed', { why: 'no-peers', redialled: ['w1'] }, 'm1 tries to repair its links'],
  ['constructor', {}, 'Constructor on m1'],
])('%s', (type, data, title) => {
  expect(eventText(event(type, data), names).title).toBe(title);
});

test('a cause names members, and the events of an older agent still read', () => {
  const failure = event('failure', { what: 'a dial', detail: `${peer} refused` });
  expect(eventText(failure, names).cause).toBe('w1 refused');
  expect(eventText(failure, {})).toMatchObject({
    title: 'Failure on this node: a dial',
    cause: 'peer …aaaaaa refused',
  });
});

test('a join is notable, and the copies that move after it are not', () => {
  const joined = event('member-joined', { name: 'w1', role: 'worker' });
  const freed = event('copy-forgotten', { cid, reason: 'allocated-elsewhere' });
  expect(notableEvents([joined, freed, freed], names, 1)).toEqual([joined]);
});

test('an alert names its machine once', () => {
  expect(alertText({ node: 'w1', detail: 'w1 does not answer' })).toBe('w1 does not answer');
  expect(alertText({ node: 'disk', detail: 'disks are full' })).toBe('disk: disks are full');
});
