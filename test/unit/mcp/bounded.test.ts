import { expect, test } from 'vitest';
import { answerCharactersMax, bounded } from '../../../src/mcp/tools.ts';

test('a large answer is cut to fit and says so; a small one stays whole', () => {
  const answer = { leader: 'a', members: Array(5000).fill({ note: 'x'.repeat(3000) }) };
  expect(bounded(answer)).toMatchObject({ leader: 'a', members: { length: 32 }, truncated: true });
  expect(JSON.stringify(bounded(answer)).length).toBeLessThanOrEqual(answerCharactersMax);
  expect(bounded({ members: [1] })).toEqual({ members: [1] });
});
