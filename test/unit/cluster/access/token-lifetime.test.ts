import { expect, test } from 'vitest';
import { createApiTokens } from '#cluster/access/api-tokens.ts';
import { createTestAgent, tokenDepsOf } from '../../api/http/test-agent.ts';

test('a token without a lifetime is valid a century later', async () => {
  const agent = createTestAgent();
  let wallMs = Date.UTC(2026, 0);
  const clock = { wallMs: () => wallMs, now: () => ({ monoMs: 0, skippedMs: 0 }) };
  const tokens = createApiTokens({ ...tokenDepsOf(() => agent), clock });
  const wanted = { scope: 'write', name: 'ci', ttlMs: null } as const;
  const { token, id } = await tokens.create(wanted, agent.access.owner, 1000);
  wallMs = Date.UTC(2126, 0);
  expect(await tokens.verify(token, false)).toMatchObject({ id });
});
