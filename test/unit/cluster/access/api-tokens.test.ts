import { expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { apiTokenRows } from '#base/wire/trust/api-token.ts';
import { createAdminSignatures } from '#cluster/access/admin-signatures.ts';
import { type ApiTokenDeps, createApiTokens } from '#cluster/access/api-tokens.ts';
import { createVerifier, generateAuthority, signStatement } from '#cluster/trust/signatures.ts';
import { createTestAgent, tokenDepsOf } from '../../api/http/test-agent.ts';

function setUp() {
  const agent = createTestAgent();
  const time = { wallMs: Date.UTC(2026, 0) };
  const clock = { wallMs: () => time.wallMs, now: () => ({ monoMs: 0, skippedMs: 0 }) };
  const deps = { ...tokenDepsOf(() => agent), clock };
  const tokens = createApiTokens(deps);
  const { owner } = agent.access;
  const create = (ttlMs: number | null = null) =>
    tokens.create({ scope: 'write', name: 'ci', ttlMs }, owner, 1000);
  /** A node whose catalog moves only when it asks the leader. */
  async function follower(more: Partial<ApiTokenDeps> = {}) {
    const listing = { ...apiTokenRows, limit: 1000 };
    let seen = await deps.query('index.list', listing);
    const catchUp = vi.fn(async () => {
      seen = await deps.query('index.list', listing);
    });
    const lagging = createApiTokens({
      ...deps,
      catchUp,
      appliedIndex: () => seen.appliedIndex,
      tokensIndex: () => seen.appliedIndex,
      query: async (_, args) => {
        const { entries } = seen.value as { entries: { key: string }[] };
        const value = entries.find(({ key }) => key === (args as { key: string }).key) ?? null;
        return { value: value as never, appliedIndex: seen.appliedIndex };
      },
      ...more,
    });
    return { verify: lagging.verify, confirm: lagging.confirm, catchUp };
  }
  return { agent, time, tokens, owner, create, follower };
}

test('a token is stored only as a hash, and no other text passes for it', async () => {
  const { agent, tokens, create } = setUp();
  const { token, id } = await create();
  expect(await tokens.verify(token, false)).toEqual({ id, name: 'ci', scope: 'write', only: null });
  expect(JSON.stringify([agent.proposals, await tokens.list()])).not.toContain(token.slice(-64));
  const stored = /"sha256":"(\w+)"/.exec(JSON.stringify(agent.proposals))?.[1];
  await expect(tokens.verify(`bwat_${id}_${stored}`, false)).rejects.toThrow(/is mistyped/);
  await expect(tokens.verify(token.slice(0, -1), false)).rejects.toThrow(/truncated/);
});

test('an expired or revoked token is refused with the reason, but only to its holder', async () => {
  const { time, tokens, owner, create } = setUp();
  const [brief, other] = [await create(1000), await create()];
  time.wallMs += 999;
  await tokens.verify(brief.token, false);
  time.wallMs += 1;
  await expect(tokens.verify(brief.token, false)).rejects.toThrow(/expired at 2026-01-01T00:00:01/);
  const revoked = await tokens.revoke(other.id, owner, 1000);
  expect(revoked).toMatchObject({ state: 'revoked', revokedBy: 'node:master-1' });
  time.wallMs += 1;
  expect(await tokens.revoke(other.id, owner, 1000)).toEqual(revoked);
  await expect(tokens.verify(other.token, false)).rejects.toThrow(/was revoked at/);
  const guess = `bwat_${other.id}_${'0'.repeat(64)}`;
  await expect(tokens.verify(guess, false)).rejects.toThrow(/is mistyped/);
});

test('a node that lags accepts a new token, and takes no change from a revoked one', async () => {
  const { tokens, owner, create, follower } = setUp();
  const { verify } = await follower();
  const { token, id } = await create();
  await verify(token, false);
  await tokens.revoke(id, owner, 1000);
  await expect(verify(token, true)).rejects.toThrow(/was revoked/);
});

test('known tokens work without a leader', async () => {
  const { create, follower } = setUp();
  const { token, id } = await create();
  const catchUp = () => Promise.reject(new AgentError('no-quorum', 'no quorum'));
  expect(await (await follower({ catchUp })).verify(token, true)).toMatchObject({ id });
});

test('a flood of made-up tokens does not reach the leader', async () => {
  const { verify, catchUp } = await setUp().follower();
  for (let i = 0; i < 100; i++) {
    const madeUp = `bwat_${String(i).padStart(12, '0')}_${'0'.repeat(64)}`;
    await expect(verify(madeUp, true)).rejects.toMatchObject({ code: 'unauthorized' });
  }
  expect(catchUp).toHaveBeenCalledTimes(20);
});

test('there are at most 500 active tokens, and the oldest ended ones are dropped', async () => {
  const { time, tokens, create } = setUp();
  const lasting = await create();
  for (let i = 1; i < 500; i++) await create(1000);
  await expect(create()).rejects.toMatchObject({ code: 'too-large' });
  time.wallMs += 1000;
  await create();
  expect(await tokens.list()).toHaveLength(202);
  await tokens.verify(lasting.token, true);
});

test('an admin token needs the signature of an accepted CA key, and survives a rotation', async () => {
  const { agent, owner, create } = setUp();
  const [first, second] = [await generateAuthority(), await generateAuthority()];
  const verifier = await createVerifier([first.x, second.x]);
  const ca = { signer: first, retired: '' };
  const deps = tokenDepsOf(() => agent);
  const signatures = createAdminSignatures({
    sign: (claims) => signStatement(ca.signer, 'api-token', claims),
    keys: () => ({
      verifier: () => verifier,
      signer: () => ca.signer.x,
      refusal: (x) => (x === ca.retired ? { code: 'authority-retired', detail: '' } : null),
    }),
  });
  const tokens = createApiTokens({ ...deps, signatures });
  const createAdmin = () => tokens.create({ scope: 'admin', name: null, ttlMs: null }, owner, 1000);
  const placeOf = (id: string) => ({ index: apiTokenRows.index, key: apiTokenRows.prefix + id });
  const rowOf = async (id: string) =>
    (
      (await deps.query('index.get', placeOf(id))).value as unknown as {
        value: { signature: string };
      }
    ).value;
  const admin = await createAdmin();

  // What a voter could write into the log: its own token widened, with a copied signature.
  const forged = await create();
  const { signature } = await rowOf(admin.id);
  const value = { ...(await rowOf(forged.id)), scope: 'admin', signature };
  await deps.propose({ type: 'index.put', ...placeOf(forged.id), value, expectedVersion: null }, 1);
  await expect(tokens.verify(forged.token, true)).rejects.toThrow(/not signed by this cluster's/);

  ca.signer = second;
  await tokens.signAnew(1000);
  ca.signer = first;
  const late = await createAdmin();
  Object.assign(ca, { signer: second, retired: first.x });
  const states = Object.fromEntries((await tokens.list()).map(({ id, state }) => [id, state]));
  expect(states).toEqual({ [admin.id]: 'active', [forged.id]: 'unsigned', [late.id]: 'unsigned' });
});

test('a node that is cut off confirms no token for a proposal', async () => {
  const { tokens, owner, create, follower } = setUp();
  const { token, id } = await create();
  const { confirm, catchUp } = await follower();
  await confirm(token, 1000);
  await tokens.revoke(id, owner, 1000);
  catchUp.mockRejectedValueOnce(new AgentError('no-quorum', 'no leader'));
  await expect(confirm(token, 1000)).rejects.toMatchObject({ code: 'no-quorum' });
  await expect(confirm(token, 1000)).rejects.toMatchObject({ code: 'unauthorized' });
});
