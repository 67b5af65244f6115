/**
 * Creates, lists, revokes and verifies API tokens. Each is one reserved row of the shared index, so
 * every member can verify it from its own catalog, also without a leader.
 */

import { hash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { LogIndex, Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import { timeText } from '#base/system/time-text.ts';
import { refill } from '#base/token-bucket.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Row } from '#base/wire/row.ts';
import {
  type ApiTokenRow,
  apiTokenText,
  hashedText,
  idInToken,
  tokenRows,
} from '#base/wire/trust/api-token.ts';
import { accessKeyIdOf, secretAccessKeyOf } from '#base/wire/trust/s3-key.ts';
import { limitFenceAt, passLimitFence } from '../catalog/index/limit-fences.ts';
import type { IndexedQuery } from '../log/api.ts';
import type { Plan } from '../replica/commit.ts';
import { commitInOrder } from '../replica/commit-queue.ts';
import type { AdminSignatures } from './admin-signatures.ts';
import type { ApiToken, ApiTokens, Caller, S3Seed } from './api.ts';

const activeMax = 500;
/** Expired and revoked tokens are kept to explain a refusal. Beyond this many the oldest go. */
const endedMax = 200;
/** Without a leader, the local catalog decides after this time. */
const catchUpMsMax: Ms = 1000;
/** Anybody can send unknown tokens, so only this many make the node ask the leader. */
const unknownTokens = { capacity: 20, intervalMs: 100 };

export interface ApiTokenDeps {
  readonly clock: Clock;
  readonly appliedIndex: () => LogIndex;
  /** See `CatalogStore.tokensIndex`. */
  readonly tokensIndex: () => LogIndex;
  readonly query: IndexedQuery;
  /** Resolves once this node has applied every acknowledged write. */
  readonly catchUp: (timeoutMs: Ms) => Promise<unknown>;
  readonly propose: (command: Command, timeoutMs: Ms) => Promise<CommandResult>;
  readonly signatures: AdminSignatures;
  readonly s3Seed: S3Seed;
  readonly event: EmitEvent;
}

type Stored = Row<ApiTokenRow>;

const refusal = (why: string): AgentError => new AgentError('unauthorized', why);

function isRowOf(token: string, row: ApiTokenRow): boolean {
  const digest = hash('sha256', hashedText(token, row.only ?? null), 'buffer');
  return timingSafeEqual(digest, Buffer.from(row.sha256, 'hex'));
}

function describe({ id, value: row }: Omit<Stored, 'version'>, wallMs: Ms): ApiToken {
  const { name, scope, createdBy, revokedBy, expiresAtMs, revokedAtMs } = row;
  const lasting = row.isSuspended ? 'suspended' : 'active';
  const unrevoked = expiresAtMs !== null && expiresAtMs <= wallMs ? 'expired' : lasting;
  return {
    id,
    name,
    scope,
    only: row.only ?? null,
    accessKeyId: row.s3Seed === undefined ? null : accessKeyIdOf(id),
    state: revokedAtMs === null ? unrevoked : 'revoked',
    createdAt: timeText(row.createdAtMs),
    createdBy,
    expiresAt: expiresAtMs === null ? null : timeText(expiresAtMs),
    revokedAt: revokedAtMs === null ? null : timeText(revokedAtMs),
    revokedBy,
  };
}

export function createApiTokens(deps: ApiTokenDeps): ApiTokens {
  const { clock, signatures, event } = deps;
  /** Tokens as last read. An entry is current until any token changes. */
  const cache = new Map<string, Stored & { readonly readIndex: LogIndex }>();
  const secrets = new WeakMap<ApiTokenRow, string>();
  const asks = { tokens: unknownTokens.capacity, countedMs: clock.now().monoMs };
  const tryCatchUp = (): Promise<unknown> => deps.catchUp(catchUpMsMax).catch(() => undefined);

  async function read(id: string): Promise<Stored | null> {
    const cached = cache.get(id);
    if (cached !== undefined && cached.readIndex >= deps.tokensIndex()) return cached;
    const { value, appliedIndex } = await deps.query('index.get', tokenRows.at(id));
    const stored = tokenRows.read(value);
    if (stored === null) cache.delete(id);
    else cache.set(id, { ...stored, readIndex: appliedIndex });
    return stored;
  }

  /** Newest first. */
  async function readAll(): Promise<Stored[]> {
    const all: Stored[] = [];
    const pages = pagesOf(async (after: string | null) => {
      const { value } = await deps.query('index.list', { ...tokenRows.range, after, limit: 1000 });
      return value;
    });
    for await (const { entries } of pages)
      all.push(...entries.flatMap((entry) => tokenRows.read(entry) ?? []));
    return all.sort((a, b) => b.value.createdAtMs - a.value.createdAtMs);
  }

  async function shown(stored: Stored): Promise<ApiToken> {
    const token = describe(stored, clock.wallMs());
    if (token.scope !== 'admin' || token.state !== 'active') return token;
    return (await signatures.signerOf(stored.value)) ? token : { ...token, state: 'unsigned' };
  }

  function mayAskForUnknown(): boolean {
    refill(asks, unknownTokens, clock.now().monoMs);
    if (asks.tokens < 1) return false;
    asks.tokens -= 1;
    return true;
  }

  async function propose(command: Command, timeoutMs: Ms): Promise<CommandResult> {
    const result = await deps.propose(command, timeoutMs);
    if (deps.appliedIndex() < result.index) await tryCatchUp();
    return result;
  }

  async function write(command: Command, timeoutMs: Ms): Promise<void> {
    const result = await propose(command, timeoutMs);
    if (!result.ok) throw new AgentError(result.code, result.detail);
  }

  /** Resolves with the tokens that have ended. */
  function add(id: string, row: ApiTokenRow, timeoutMs: Ms): Promise<Stored[]> {
    async function plan(): Promise<Plan<Stored[]>> {
      const { value: fence } = await deps.query('index.get', limitFenceAt('api-tokens'));
      const all = await readAll();
      const ended = all.filter((stored) =>
        ['expired', 'revoked'].includes(describe(stored, row.createdAtMs).state),
      );
      const free = activeMax - (all.length - ended.length);
      if (free <= 0)
        throw new AgentError('too-large', `there are ${activeMax} API tokens; revoke one first`);
      const commands = [tokenRows.put(id, row, 0), ...passLimitFence('api-tokens', fence, free)];
      return { commands, result: () => ended };
    }
    const change = { node: deps, subject: 'the API tokens', timeoutMs };
    return commitInOrder(change, (command) => propose(command, timeoutMs), plan);
  }

  async function verify(text: string, isChange: boolean): Promise<Caller> {
    const id = idInToken(text);
    if (id === null) throw refusal('the API token is truncated or mistyped');
    const matches = (stored: Stored | null): stored is Stored =>
      stored !== null && isRowOf(text, stored.value);
    const known = cache.get(id) ?? (await read(id));
    // A token that was created on another node a moment ago may not have arrived yet.
    if (known === null ? mayAskForUnknown() : isChange && matches(known)) await tryCatchUp();
    const stored = await read(id);
    if (!matches(stored))
      throw refusal(`the API token ${id} is mistyped, or not one of this cluster's`);
    return activeCallerOf(stored);
  }

  async function activeCallerOf(stored: Stored): Promise<Caller> {
    const { id, name, scope, only, state, expiresAt, revokedAt } = await shown(stored);
    if (state === 'revoked') throw refusal(`the API token ${id} was revoked at ${revokedAt}`);
    if (state === 'expired') throw refusal(`the API token ${id} expired at ${expiresAt}`);
    if (state === 'suspended')
      throw refusal(`the API token ${id} is suspended since a restore; see 'bellwether suspended'`);
    if (state === 'unsigned')
      throw refusal(`the admin token ${id} is not signed by this cluster's CA; create a new one`);
    return { id, name, scope, only };
  }

  return {
    verify,

    async confirm(text, timeoutMs) {
      if (timeoutMs !== undefined) await deps.catchUp(timeoutMs);
      await verify(text, false);
    },

    async secretOf(id) {
      // A key that was created on another node a moment ago may not have arrived yet.
      if (!cache.has(id) && (await read(id)) === null && mayAskForUnknown()) await tryCatchUp();
      const row = (await read(id))?.value;
      if (row?.s3Seed === undefined) return null;
      const seed = await deps.s3Seed.current();
      if (seed.id !== row.s3Seed)
        throw refusal(`the S3 key ${accessKeyIdOf(id)} is from before a restore without its keys`);
      const secret = secrets.get(row) ?? secretAccessKeyOf(seed.key, id, row.sha256);
      secrets.set(row, secret);
      return secret;
    },

    async callerOfKey(id, timeoutMs) {
      if (timeoutMs !== undefined) await deps.catchUp(timeoutMs);
      const stored = await read(id);
      if (stored === null) throw refusal(`the API token ${id} has ended`);
      return activeCallerOf(stored);
    },

    async create({ scope, name, only = null, s3 = false, ttlMs }, by, timeoutMs) {
      if (only !== null && scope === 'admin')
        throw new AgentError('bad-request', 'a token for one name has the scope read or write');
      const nowMs = clock.wallMs();
      const seed = s3 ? await deps.s3Seed.current() : null;
      const id = randomBytes(6).toString('hex');
      const token = apiTokenText(id, randomBytes(32).toString('hex'));
      const row: ApiTokenRow = {
        sha256: hash('sha256', hashedText(token, only), 'hex'),
        scope,
        name,
        ...(only !== null && { only }),
        ...(seed !== null && { s3Seed: seed.id }),
        createdAtMs: nowMs,
        createdBy: by.id,
        expiresAtMs: ttlMs === null ? null : Math.round(nowMs + ttlMs),
        revokedAtMs: null,
        revokedBy: null,
      };
      if (scope === 'admin') row.signature = await signatures.sign(row);
      const ended = await add(id, row, timeoutMs);
      const commands = ended.slice(endedMax).map((old) => tokenRows.remove(old.id));
      // If this fails, the next creation removes them.
      if (commands.length > 0)
        deps.propose({ type: 'batch', commands }, timeoutMs).catch(() => undefined);
      event('api-token-created', { id, name, scope, by: by.id });
      const secretAccessKey = seed && secretAccessKeyOf(seed.key, id, row.sha256);
      return { ...describe({ id, value: row }, nowMs), token, secretAccessKey };
    },

    async list() {
      await tryCatchUp();
      return Promise.all((await readAll()).map(shown));
    },

    async revoke(id, by, timeoutMs) {
      await deps.catchUp(timeoutMs);
      const stored = await read(id);
      if (stored === null)
        throw new AgentError(
          'not-found',
          `no API token ${id}; 'bellwether api-token ls' lists them`,
        );
      if (stored.value.revokedAtMs !== null) return shown(stored);
      const row = { ...stored.value, revokedAtMs: clock.wallMs(), revokedBy: by.id };
      await write(tokenRows.put(id, row), timeoutMs);
      event('api-token-revoked', { id, name: row.name, scope: row.scope, by: by.id });
      return describe({ id, value: row }, clock.wallMs());
    },

    async signAnew(timeoutMs) {
      await deps.catchUp(timeoutMs);
      for (const { id, value: row, version } of await readAll()) {
        if (row.revokedAtMs !== null || (await signatures.signerOf(row)) !== 'former') continue;
        const value = { ...row, signature: await signatures.sign(row) };
        // The version protects a revocation that comes in between.
        await write(tokenRows.put(id, value, version), timeoutMs);
      }
    },
  };
}
