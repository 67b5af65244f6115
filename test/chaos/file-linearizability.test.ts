import { expect, test } from 'vitest';
import { createPrng, type Prng } from '#base/prng.ts';
import {
  type EditOutcome,
  type FileCall,
  type FileEdit,
  judgeFiles,
  type Values,
} from './file-linearizability.ts';

const base = { group: 'g', client: 'c' };
const write = (path: string, value: string): FileEdit => ({ type: 'write', path, value });
const remove = (path: string): FileEdit => ({ type: 'remove', path });
const move = (from: string, to: string): FileEdit => ({ type: 'move', from, to });
const cas = (path: string, expected: string | null, value: string): FileEdit => {
  return { type: 'cas', path, expected, value };
};
const call = (startMs: number, endMs: number, edit: FileEdit, outcome: EditOutcome = 'done') => {
  return { ...base, startMs, endMs, edit, outcome };
};
const read = (startMs: number, endMs: number, found: Values) => {
  return { ...base, startMs, endMs, found };
};
const first = call(0, 1, write('a', 'x'));

test.each<[string, FileCall[]]>([
  ['no call', []],
  [
    'a read during a write finds the old value',
    [first, call(2, 5, write('a', 'y')), read(3, 4, { a: 'x' })],
  ],
  [
    'concurrent writes take effect in either order',
    [call(0, 3, write('a', 'x')), call(1, 2, write('a', 'y')), read(4, 5, { a: 'x' })],
  ],
  [
    'a move replaces its target',
    [first, call(2, 3, write('b', 'y')), call(4, 5, move('a', 'b')), read(6, 7, { b: 'x' })],
  ],
  [
    'one of two racing writers wins',
    [first, call(2, 4, cas('a', 'x', 'y'), 'unmet'), call(3, 5, cas('a', 'x', 'z'))],
  ],
  [
    'a missing file is neither moved nor removed',
    [call(0, 1, remove('a'), 'unmet'), call(2, 3, move('a', 'b'), 'unmet')],
  ],
  [
    'a refused edit says nothing about the files',
    [first, call(2, 3, remove('a'), 'refused'), read(4, 5, { a: 'x' })],
  ],
  [
    'an unknown edit never takes effect',
    [first, call(2, 3, remove('a'), 'unknown'), read(4, 5, { a: 'x' })],
  ],
  [
    'an unknown edit takes effect late',
    [call(0, 1, write('a', 'x'), 'unknown'), call(2, 3, write('a', 'y')), read(4, 5, { a: 'x' })],
  ],
  [
    'an unknown edit needs one that began later',
    [
      call(0, 1, move('a', 'b'), 'unknown'),
      call(2, 3, write('a', 'x'), 'unknown'),
      read(4, 5, { b: 'x' }),
    ],
  ],
  ['groups are independent', [first, { ...read(2, 3, {}), group: 'other' }]],
])('linearizable: %s', (_, history) => {
  expect(judgeFiles(history).type).toBe('linearizable');
});

test.each<[string, FileCall[]]>([
  ['an acknowledged write is lost', [first, read(2, 3, {})]],
  ['a read is stale', [first, call(2, 3, write('a', 'y')), read(4, 5, { a: 'x' })]],
  [
    'reads go back during a write',
    [first, call(2, 9, write('a', 'y')), read(3, 4, { a: 'y' }), read(5, 6, { a: 'x' })],
  ],
  ['nobody wrote the value', [first, read(2, 3, { a: 'y' })]],
  ['a removed file returns', [first, call(2, 3, remove('a')), read(4, 5, { a: 'x' })]],
  ['a move is seen as a copy', [first, call(2, 5, move('a', 'b')), read(3, 4, { a: 'x', b: 'x' })]],
  ['a move is seen as a removal', [first, call(2, 5, move('a', 'b')), read(3, 4, {})]],
  [
    'two racing writers both win',
    [first, call(2, 4, cas('a', 'x', 'y')), call(3, 5, cas('a', 'x', 'z'))],
  ],
  ['a file is created twice', [call(0, 2, cas('a', null, 'x')), call(1, 3, cas('a', null, 'y'))]],
  ['a file is removed twice', [first, call(2, 4, remove('a')), call(3, 5, remove('a'))]],
  ['a condition that holds is reported as unmet', [first, call(2, 3, cas('a', 'x', 'y'), 'unmet')]],
  ['a refused removal takes effect', [first, call(2, 3, remove('a'), 'refused'), read(4, 5, {})]],
  [
    'an unknown edit takes effect before its start',
    [read(0, 1, { a: 'x' }), call(2, 3, write('a', 'x'), 'unknown')],
  ],
  [
    'an unknown edit ignores its condition',
    [first, call(2, 3, cas('a', 'y', 'z'), 'unknown'), read(4, 5, { a: 'z' })],
  ],
  [
    'an unknown write takes effect twice',
    [
      call(0, 1, write('a', 'x'), 'unknown'),
      read(2, 3, { a: 'x' }),
      call(4, 5, write('a', 'y')),
      read(6, 7, { a: 'x' }),
    ],
  ],
  [
    'an unknown move takes effect twice',
    [
      first,
      call(2, 3, move('a', 'b'), 'unknown'),
      read(4, 5, { b: 'x' }),
      call(6, 7, write('a', 'y')),
      read(8, 9, { b: 'y' }),
    ],
  ],
])('a violation: %s', (_, history) => {
  expect(judgeFiles(history)).toMatchObject({ type: 'violation', key: 'g' });
});

test.each(['refused', 'unmet'] as const)(
  'an edit that was %s and lands later is named',
  (outcome) => {
    const failed = call(0, 1, cas('a', 'y', 'x'), outcome);
    const verdict = judgeFiles([failed, call(2, 3, write('a', 'y')), read(4, 5, { a: 'x' })]);
    expect(verdict).toMatchObject({
      detail: expect.stringMatching(/^a refused edit .*"value":"x"/),
    });
  },
);

test('a search that is cut short is undecided', () => {
  const writes = ['u', 'v', 'w', 'x', 'y'].map((value) => call(0, 1, write('a', value)));
  expect(judgeFiles([...writes, read(2, 3, {})], 10).type).toBe('undecided');
});

/** Calls that take effect 10 ms apart on a model, each within an interval that overlaps others. */
function soundHistory(prng: Prng, length: number): FileCall[] {
  const files = new Map<string, string>();
  return Array.from({ length }, (_, i): FileCall => {
    const startMs = i * 10 - prng.int(25);
    const endMs = i * 10 + prng.int(25);
    if (i % 3 === 2) return read(startMs, endMs, Object.fromEntries(files));
    const [path = '', other = ''] = prng.shuffle(['a', 'b', 'c']);
    const old = files.get(path);
    const value = `v${i}`;
    const edit = prng.pick([
      write(path, value),
      cas(path, null, value),
      remove(path),
      move(path, other),
    ]);
    const isUnknown = i % 60 === 0;
    if (isUnknown && prng.chance(0.5)) return call(startMs, endMs, edit, 'unknown');
    const isMet = edit.type === 'write' || (edit.type === 'cas') === (old === undefined);
    if (!isMet) return call(startMs, endMs, edit, 'unmet');
    if ('value' in edit) files.set(path, value);
    else files.delete(path);
    if (edit.type === 'move') files.set(other, old ?? '');
    return call(startMs, endMs, edit, isUnknown ? 'unknown' : 'done');
  });
}

test.each([1, 2, 3, 4, 5])(
  'a long history passes, and fails with one stale read (seed %i)',
  (seed) => {
    const history = soundHistory(createPrng(seed), 360);
    expect(judgeFiles(history).type).toBe('linearizable');
    const old = history.find((one) => 'found' in one && Object.keys(one.found).length > 0);
    const stale = { ...(old as FileCall), startMs: 3000, endMs: 3001 };
    expect(judgeFiles([...history, stale]).type).toBe('violation');
  },
);
