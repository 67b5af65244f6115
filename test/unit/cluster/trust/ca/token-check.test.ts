/** Join tokens that somebody guesses cost the cluster nothing; those that count always pass. */
import { expect, test } from 'vitest';
import { asAgentError } from '#base/error.ts';
import type { Refusal } from '#base/wire/trust/certificate.ts';
import { createTokenCheck } from '#cluster/trust/ca/token-check.ts';
import type { ConnectionRefusal } from '#cluster/trust/refusal-log.ts';

const wrong: Refusal = { code: 'token-wrong', detail: 'this cluster knows no such join token' };

function setUp() {
  const known = new Set<string>();
  /** Made on another master, and not applied here yet. */
  const onTheWay = new Set<string>();
  const refusals: ConnectionRefusal[] = [];
  const asked = { catalog: 0, others: 0 };
  let monoMs = 0;
  const tokenCheck = createTokenCheck({
    clock: { now: () => ({ monoMs, skippedMs: 0 }), wallMs: () => 0 },
    refusalLog: {
      refused: (one) => refusals.push(one),
      report: () => ({ total: refusals.length, last: null }),
    },
    refusal: async ({ id }) => {
      asked.catalog += 1;
      return known.has(id) ? null : wrong;
    },
    catchUp: async () => {
      asked.others += 1;
      for (const id of onTheWay) known.add(id);
    },
    addressOf: (peer) =>
      `/ip4/10.0.0.${peer.startsWith('bad') ? 1 : 2}/tcp/${4000 + asked.catalog}`,
  });
  const come = async (peer: string, id: string): Promise<string> => {
    try {
      await tokenCheck.check({ id, hash: '', peer });
      return 'passed';
    } catch (thrown) {
      tokenCheck.refused(peer, asAgentError(thrown));
      return asAgentError(thrown).code;
    }
  };
  const pass = (ms: number): void => {
    monoMs += ms;
  };
  return { come, known, onTheWay, refusals, asked, pass };
}

test('a token that another master made a moment ago is found', async () => {
  const { come, onTheWay } = setUp();
  onTheWay.add('fresh');
  expect(await come('w1', 'fresh')).toBe('passed');
});

test('an address that keeps guessing with new keys is rate-limited, and reported', async () => {
  const { come, known, refusals, asked, pass } = setUp();
  for (let i = 0; i < 50; i++) expect(await come(`bad${i}`, `guess${i}`)).toBe('token-wrong');
  expect(asked.others).toBe(5);
  expect(refusals).toHaveLength(50);
  expect(refusals[0]).toMatchObject({ host: 'mesh', code: 'token-refused', peer: 'bad0' });
  known.add('mine');
  expect(await come('bad-neighbour', 'mine')).toBe('passed');
  expect(await come('elsewhere', 'guess')).toBe('token-wrong');
  expect(asked.others).toBe(6);
  pass(60_000);
  await come('bad', 'guess');
  expect(asked.others).toBe(7);
});
