/** Which refusals of an edit get the damaged paths, and how many of them. */
import { expect, test } from 'vitest';
import { createDamageNotes } from '#files/names/edit-damage.ts';

/** The holder `old` does not know the request. */
function notesOf(...paths: string[]) {
  const asked: string[] = [];
  const value = { versions: [{ cid: 'root' }], allocation: { peers: ['old', 'new'] } };
  async function upkeep(peer: string) {
    asked.push(peer);
    return peer === 'old' ? Promise.reject(new Error('bad request')) : { paths, isComplete: true };
  }
  const deps = { query: async () => ({ value }), stores: () => ({ upkeep }) };
  return { asked, note: createDamageNotes(deps as never).bind(null, 'n') };
}

test('refusals share one search, and name the first paths', async () => {
  const { note, asked } = notesOf(...[...'abcdefg'].map((name) => `/${name}`));
  expect(await note('there is no leader')).toBe('there is no leader');
  for (const text of await Promise.all(['no provider has X', 'w is still fetching it'].map(note)))
    expect(text).toContain("@n/c and 4 more. 'bellwether pin verify @n' lists");
  expect(asked).toEqual(['old', 'new']);
});

test('an intact name adds nothing, and a lost root needs a rollback', async () => {
  expect(await notesOf().note('no provider has X')).toBe('no provider has X');
  expect(await notesOf('/').note('no provider has X')).toContain('name rollback n');
});
