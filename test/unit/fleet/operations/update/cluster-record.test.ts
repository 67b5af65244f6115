import { expect, test } from 'vitest';
import {
  objection,
  objectionToFollower,
  recordSchema,
  type UpdateRecord,
  withOutcome,
  withoutRejection,
} from '#fleet/operations/update/cluster-record.ts';
import type { UpdateOutcome } from '#fleet/operations/update/state.ts';

const id = 'a'.repeat(40);
const empty = recordSchema.parse({});
const trying = { ...empty, turn: { node: 'first', release: id, untilMs: 1000 } };
const asker = { name: 'second', release: id, wallMs: 0, isMember: () => true };
const after = (result: UpdateOutcome['result'], record: UpdateRecord = trying, release = id) =>
  withOutcome(
    record,
    'first',
    { run: '', release: { id: release, version: '1.0.0' }, result, detail: 'why' },
    0,
  );

test.each([
  ['nobody updates', empty, {}, undefined],
  ['another node updates', trying, {}, 'turn'],
  ['it updates to another release', trying, { release: 'b' }, 'turn'],
  ['the turn is its own', trying, { name: 'first' }, undefined],
  ['the other node was forgotten', trying, { isMember: () => false }, undefined],
  ['the other node never reported', trying, { wallMs: 1000 }, 'rejected'],
  ['it never reported on another release', trying, { wallMs: 1000, release: 'b' }, undefined],
  ['the release was accepted', after('updated'), {}, undefined],
  ['the update failed for another reason', after('failed'), {}, undefined],
  ['the release was rolled back', after('rolled-back'), {}, 'rejected'],
  ['the rejection was cleared', withoutRejection(after('rolled-back'), id, 0), {}, undefined],
  ['a retry comes during a turn', withoutRejection(trying, id, 999), {}, 'turn'],
  ['a retry comes after it', withoutRejection(trying, id, 1000), { wallMs: 1000 }, undefined],
])('when %s', (_, record, more, code) => {
  expect(objection(record, { ...asker, ...more })?.code).toBe(code);
});

test('a leecher goes after the voting members, but does not wait for ever', () => {
  const accepted = after('updated');
  expect(objectionToFollower(empty, asker, [])?.code).toBe('untried');
  expect(objectionToFollower(accepted, asker, ['third'])?.code).toBe('turn');
  expect(objectionToFollower(accepted, asker, [])).toBeNull();
  expect(objectionToFollower(accepted, { ...asker, wallMs: 61_000 }, ['third'])).toBeNull();
});

test('the record is bounded, and a later success does not lift a rejection', () => {
  let record = after('rolled-back');
  expect(after('updated', record).releases).toEqual(record.releases);
  for (let i = 0; i < 50; i++) record = after('updated', record, `r${i}`);
  expect(record.releases).toHaveLength(32);
  expect(record.releases[0]?.id).toBe('r49');
});
