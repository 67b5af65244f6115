/** Events and alerts in words name their machine, and pins by their names. */
import { expect, test } from 'vitest';
import { alertText, eventText, notableEvents } from '#base/wording/event-text.ts';

const peer = `12D3KooW${'a'.repeat(44)}`;
const cid = `bafy${'b'.repeat(55)}`;
const names = { node: 'm1', names: { [peer]: 'w1', [cid]: 'photos' } };
const event = (type: string, data: Record<string, unknown>) => ({ seq: 1, at: '', type, data });

test.each([
  ['drain.set', { peer }, 'w1 is draining'],
  ['daemon-failed', { daemon: 'ipfs' }, 'kubo on m1 has failed'],
  ['daemon-port', { daemon: 'lotus' }, 'Lotus on m1 does not use its usual port'],
  ['alert-firing', { rule: 'disk', node: 'w1' }, 'The alert "Disk nearly full" fires on w1'],
  [
    'copy-forgotten',
    { cid, count: 7, reason: 'allocated-elsewhere' },
    'm1 freed its spare copy of "photos" and 6 more',
  ],
  ['plan-allocate', { cid, peers: [peer] }, 'Copies of "photos" go to w1'],
  ['content-pin-lost', { cid: `${cid}c` }, 'm1 has lost its copy of bafybbbbb…bbbbbbc'],
  ['mesh-healed', { why: 'no-peers', redialled: ['w1'] }, 'm1 tries to repair its links'],
  ['daemon-later', { daemon: 'lotus' }, 'Daemon later: Lotus on m1'],
  ['configuration-changed', {}, 'Configuration changed on m1'],
  ['constructor', {}, 'Constructor on m1'],
])('%s', (type, data, title) => {
  expect(eventText(event(type, data), names).title).toBe(title);
});

test.each([
  [
    'health-changed',
    { to: 'degraded', score: 70, reasons: ['agent: event-loop-stalled', 'ipfs: daemon-stopped'] },
    'm1 is degraded, with a score of 70 (its agent stalled for a second or more; kubo is not running)',
  ],
  [
    'state-changed',
    { state: 'candidate', leader: null, reason: 'veto' },
    'm1 stands for election (it has priority over another candidate)',
  ],
  [
    'state-changed',
    { state: 'follower', leader: 'w1', term: 2, reason: 'leader-heard' },
    'w1 leads in term 2 (the leader has contacted this node)',
  ],
  [
    'hello-failed',
    { peer, code: 'timeout', detail: 'no answer in time' },
    'm1 could not introduce itself to w1 (no answer in time)',
  ],
  [
    'member-suspect',
    { name: 'w1', why: 'it does not answer' },
    'w1 may be down (it does not answer)',
  ],
  ['pause.set', { owner: 'ann', reason: 'disk-swap' }, 'The cluster was paused by ann (disk-swap)'],
])('the cause of %s is in words', (type, data, line) => {
  const { title, cause } = eventText(event(type, data), names);
  expect(`${title} (${cause})`).toBe(line);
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
