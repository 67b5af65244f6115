import { expect, test } from 'vitest';
import { answerCharactersMax, truncateAnswer } from '#api/mcp/tools.ts';

test('a large answer is cut to fit and says so; a small one stays whole', () => {
  const answer = { leader: 'a', members: Array(5000).fill({ note: 'x'.repeat(3000) }) };
  expect(truncateAnswer(answer)).toMatchObject({
    leader: 'a',
    members: { length: 32 },
    truncated: true,
  });
  expect(JSON.stringify(truncateAnswer(answer)).length).toBeLessThanOrEqual(answerCharactersMax);
  expect(truncateAnswer({ members: [1] })).toEqual({ members: [1] });
});
