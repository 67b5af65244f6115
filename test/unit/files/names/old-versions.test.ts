/** Which holders are asked for the space of old versions, and what becomes of their answers. */
import { expect, test } from 'vitest';
import { oldVersionsText } from '#base/wording/old-versions-text.ts';
import { oldVersionBytes } from '#content/version-bytes.ts';
import { createOldVersions } from '#files/names/old-versions.ts';

/** A version is a letter, and adds 1 kB. `holders` lists those of each node; null if it is down. */
function surveyOf(holders: Record<string, string | null>) {
  const names = Object.entries({ single: 'a', small: 'bc', large: 'def' }).map(([name, cids]) => ({
    name,
    versions: [...cids].map((cid) => ({ cid })),
  }));
  const pins = [{ allocation: { peers: Object.keys(holders) } }];
  const asked: string[] = [];
  async function upkeep(peer: string, request: { cids: string[] }) {
    asked.push(peer);
    const held = holders[peer] ?? (await Promise.reject<string>(new Error('down')));
    async function distinctBytes(wanted: readonly string[]) {
      const cids = wanted.filter((cid) => held.includes(cid));
      return { cids, bytes: 5000 + 1000 * cids.length };
    }
    return oldVersionBytes({ distinctBytes }, request.cids);
  }
  const query = async (_: string, { name }: { name?: string }) => ({
    value: names.find((one) => one.name === name) ?? { names, pins, next: null },
  });
  return { asked, survey: createOldVersions({ query, stores: () => ({ upkeep }) } as never) };
}

test('a name is measured once, by the first holder that has all versions', async () => {
  const { survey, asked } = surveyOf({ down: null, partial: 'bcd', whole: 'bcdef' });
  const [all] = await Promise.all([survey(null), survey(null)]);
  expect(oldVersionsText(all)).toContain('take 3.00 kB per copy, and those of @large 2.00 kB');
  expect((await survey('small')).names).toEqual([{ name: 'small', versions: 1, bytes: 1000 }]);
  expect(oldVersionsText(await survey('single'))).toBeNull();
  expect(asked).toEqual(['down', 'partial', 'partial', 'whole']);
});

test('without such a holder, the figure is a lower bound', async () => {
  const { survey } = surveyOf({ partial: 'ef' });
  expect(oldVersionsText(await survey(null))).toContain('of @large take at least 1.00 kB');
});
