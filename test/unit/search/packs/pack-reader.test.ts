/** Listings are the same wherever the rows are stored. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { createPackLoader, createPackReader } from '#search/packs/pack-reader.ts';
import { createCatalogFile, file } from '../../../search-conformance/fixture.ts';
import { cidOf, put } from '../../cluster/catalog/log-writer.ts';

const index = 'content_metadata';

test('pages of any prefix and size have each row once and in order', async () => {
  const { apply, reader, packs } = createCatalogFile();
  const rows = [1, 2, 10].flatMap((pin) =>
    [0, 1, 2, 3].flatMap((n) => file(cidOf(pin), n, `${n}.txt`, 'text/plain', 'one', 'two')),
  );
  const own = ['!', '$bw/job/x', '$bw/textless/x', 'z'].map(
    (key) => ({ ...put(key, {}), index }) as const,
  );
  // Packs whose ranges overlap, with rows of the log between theirs.
  const part = (rest: number) => rows.filter((_, at) => at % 4 === rest);
  apply([...own, ...part(0)]);
  for (const rest of [1, 2, 3]) apply(await packs.packed(part(rest)));
  const { entries } = await reader.list('pack', { limit: 100 });
  const keys = [...own, ...rows, ...entries]
    .map((row) => ('key' in row ? String(row.key) : ''))
    .sort();
  const packed = createPackReader(reader, createPackLoader(packs.read));

  const prefixes = fc
    .tuple(fc.constantFrom(...keys), fc.nat(45))
    .map(([key, n]) => key.slice(0, n));
  await fc.assert(
    fc.property(prefixes, fc.integer({ min: 1, max: 45 }), async (prefix, limit) => {
      const listed: string[] = [];
      let after: string | null = null;
      do {
        const range = { index, prefix, after, limit, derived: true } as const;
        const page = await packed.complete(await reader.query('index.list', range), range);
        expect(page.entries.length).toBeLessThanOrEqual(limit);
        listed.push(...page.entries.map(({ key }) => key));
        after = page.next as string | null;
      } while (after !== null);
      expect(listed).toEqual(keys.filter((key) => key.startsWith(prefix)));
    }),
  );
});
