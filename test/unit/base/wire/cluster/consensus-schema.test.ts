import { expect, onTestFinished, test, vi } from 'vitest';

const head = { v: 1, cluster: 'c', epoch: 'e', term: 1, lastIndex: 1, lastTerm: 1, rank: 1 };
const answer = { ...head, asked: 1, granted: true, code: 'granted', promiseMs: 0 };
const election = [
  { type: 'pre-vote', ...head, round: 1, consent: null },
  { type: 'pre-vote-reply', ...answer, round: 1 },
  { type: 'vote', ...head, transfer: null },
  { type: 'vote-reply', ...answer },
  { type: 'append-reply', ...head, ok: true, match: 1, refused: 0, hint: 0 },
];

test.each([
  [false, election.length],
  [true, 0],
])('with schemas compiled ahead: %s, three elections compile %i', async (isAhead, expected) => {
  vi.resetModules();
  const schemas = await import('#base/wire/cluster/consensus-schema.ts');
  // zod probes once whether it may compile at all.
  for (let round = 0; round < 3; round++)
    schemas.messageSchema.parse({ type: 'timeout-now', ...head });
  if (isAhead) schemas.compileFailoverSchemas();
  const construct = vi.fn(Reflect.construct);
  vi.stubGlobal('Function', new Proxy(Function, { construct }));
  onTestFinished(() => void vi.unstubAllGlobals());
  for (const message of [...election, ...election, ...election])
    schemas.messageSchema.parse(message);
  expect(construct).toHaveBeenCalledTimes(expected);
});
