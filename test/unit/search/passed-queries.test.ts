import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { answerPassed, createPassedQueries, type PassedQueries } from '#search/passed-queries.ts';

const how = { consistency: 'local', timeoutMs: 10_000 } as const;
const query = { words: 'a', mode: 'text', limit: 1, labels: [], mediaType: undefined } as const;
const fresh = { appliedIndex: 3, staleMs: 0, notice: null };

/** A member answers with its value, or throws it. null is one that cannot be reached. */
function passingTo(members: Record<string, unknown>) {
  const asked: string[] = [];
  const queries = createPassedQueries({
    candidates: () => Object.keys(members).map((name) => ({ name, peerId: name })),
    request: async (name, body) => {
      asked.push(name);
      const value = members[name];
      if (value === null) throw new AgentError('unavailable', 'no connection');
      const files = async () =>
        value instanceof Error ? Promise.reject(value) : { value, ...fresh };
      return answerPassed({ files } as unknown as PassedQueries, body);
    },
  });
  return { asked, files: () => queries.files(query, how) };
}
const off = new AgentError('forbidden', 'it keeps no index');

test('it finds a member that serves search, and asks that one first from then on', async () => {
  const { asked, files } = passingTo({ down: null, off, up: { hits: [] } });
  expect(await files()).toEqual({ value: { hits: [] }, ...fresh });
  await files();
  expect(asked).toEqual(['down', 'off', 'up', 'up']);
});

test('an error in the query is final, and so is an answer that is too large', async () => {
  const wrong = passingTo({ a: new AgentError('bad-request', 'all zeros'), b: {} });
  await expect(wrong.files()).rejects.toMatchObject({ code: 'bad-request', message: 'all zeros' });
  await expect(passingTo({ a: 'x'.repeat(5e6), b: {} }).files()).rejects.toThrow('ask for less');
});

test('if no member answers, the error names their causes', async () => {
  await expect(passingTo({ down: null, off }).files()).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('(down: no connection; off: it keeps no index)'),
  });
});
