/** Who answers a brief question, with a writer that says how much it has to do. */
import { expect, test } from 'vitest';
import { createInlineQueries } from '../../../src/store/catalog-store.ts';

const stats = { name: 'stats', args: {} } as const;

function writerThat(isBusy: () => boolean) {
  let asked = 0;
  const call = async () => {
    asked += 1;
    await new Promise(setImmediate);
    asked -= 1;
    return 'answer' as never;
  };
  return { call, pending: () => asked + Number(isBusy()) };
}

test('an idle writer answers a few at once, and no more', async () => {
  const idle = writerThat(() => false);
  const brief = createInlineQueries(idle, () => true);
  const answers = await Promise.all(Array.from({ length: 300 }, () => brief.ask(stats)));
  expect(answers.filter((answer) => answer !== null)).toHaveLength(4);
  expect(answers.filter((answer) => answer === null)).toHaveLength(296);
});

test('a busy one is waited for where no reader runs', async () => {
  let looks = 0;
  const soonFree = writerThat(() => ++looks < 4);
  expect(await createInlineQueries(soonFree, () => false).ask(stats)).toBe('answer');
  const busy = writerThat(() => true);
  expect(await createInlineQueries(busy, () => true).ask(stats)).toBe(null);
});

test('one that stays busy, because its disk hangs, is not', async () => {
  const busy = writerThat(() => true);
  expect(await createInlineQueries(busy, () => false).ask(stats)).toBe(null);
});
