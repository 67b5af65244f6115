/** The operations on locks. Any voter plans them from its own catalog, and the log decides. */
import { hash, randomBytes } from 'node:crypto';
import type { Ms } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { ProblemError } from '../base/problem-error.ts';
import { spanOf } from '../base/words.ts';
import { beyondName, checkScope, type Rights } from '../node/access/api.ts';
import type { Features } from '../node/features.ts';
import type { Node } from '../node/node.ts';
import { commit, type Plan } from '../node/replica/commit.ts';
import { locksMax, lockTtlMsMax } from '../wire/lock.ts';
import { type Lock, readLock, readLocks, shownLock } from './rows.ts';
import {
  type LockChange,
  type LockRow,
  planGrant,
  planRelease,
  planRenewal,
} from './rules/changes.ts';
import { isEpochOpen, startTakeOverLoop, type TakeOverDeps } from './take-over-loop.ts';

export interface LockDeps extends TakeOverDeps {
  readonly node: TakeOverDeps['node'] & Pick<Node, 'certificate'>;
  readonly features: Pick<Features, 'require'>;
  readonly clusterWallMs: () => Ms;
}

export interface LockRequest {
  readonly caller: Rights;
  readonly name: string;
  readonly timeoutMs: Ms;
}

export interface Locks {
  /** Both answer from this node's catalog. */
  list(): Promise<Lock[]>;
  get(name: string): Promise<Lock | null>;
  /** Throws `conflict` with the holder's `fence`. Requests with one key are one holder. */
  acquire(request: LockRequest, ttlMs: Ms, key: string | null): Promise<Lock>;
  /** Throws `conflict` if the lock is lost. */
  renew(request: LockRequest, fence: number): Promise<Lock>;
  /** Resolves with whether the fence still had the lock. Nobody gets it for `holdMs`. */
  release(request: LockRequest, fence: number, holdMs: Ms): Promise<boolean>;
  stop(): Promise<void>;
}

function takenError(row: LockRow): AgentError {
  const { name, node, since, heldUntil, fence } = shownLock(row);
  const how =
    heldUntil === null
      ? `has been held through ${node} since ${since}`
      : `is kept until ${heldUntil}, after a job through ${node}`;
  return new ProblemError('conflict', `the lock ${name} ${how}`, { fence });
}

const planOf = ({ command, rowAt }: LockChange): Plan<Lock> => ({
  commands: [command],
  result: (index) => shownLock(rowAt(index ?? 0)),
});

export function startLocks(deps: LockDeps): Locks {
  const { node } = deps;
  const { replica, stores, member } = node;
  const { stop } = startTakeOverLoop(deps);

  /** A stale row can only make the command fail. So only a refusal needs the leader's word. */
  function change<T>(
    { caller, name, timeoutMs }: LockRequest,
    plan: (row: LockRow | null) => Promise<Plan<T> | null>,
    otherwise: (row: LockRow | null) => T,
  ): Promise<T> {
    if (caller.only !== null) throw beyondName(caller);
    checkScope(caller, 'write');
    const planEarly = async (): Promise<Plan<T> | null> =>
      plan(await readLock(stores.catalog, name));
    return commit(
      (command) => replica.proposer.propose(command, { idempotency: null, timeoutMs }),
      async (attempt) => {
        const early = attempt === 1 ? await planEarly().catch(() => null) : null;
        if (early !== null) return early;
        await replica.read(timeoutMs);
        const row = await readLock(stores.catalog, name);
        return (await plan(row)) ?? { commands: [], result: () => otherwise(row) };
      },
      `the lock ${name}`,
    );
  }

  async function checkNewLock(): Promise<void> {
    if (!(await isEpochOpen(node)))
      throw new AgentError(
        'unavailable',
        `a new epoch grants no lock in its first ${spanOf(lockTtlMsMax)} with a leader, ` +
          'because jobs of the old epoch may still run',
      );
    if ((await readLocks(stores.catalog)).length >= locksMax)
      throw new AgentError('overloaded', `${locksMax} locks are held, and that is the limit`);
  }

  return {
    stop,
    list: async () => {
      await replica.storage.beforeRead();
      return (await readLocks(stores.catalog)).map(shownLock);
    },
    get: async (name) => {
      await replica.storage.beforeRead();
      const row = await readLock(stores.catalog, name);
      return row && shownLock(row);
    },
    acquire: async (request, ttlMs, key) => {
      // A waiting command must outlast the start of a cluster, or of its own node.
      await deps.features.require('locks', 'unavailable');
      // The rows are readable, and the key must stay the caller's own.
      const holder = hash('sha256', key ?? randomBytes(16)).slice(0, 32);
      const { name } = node.certificate();
      const sinceMs = deps.clock.wallMs();
      const wish = { holder, node: name, sinceMs, ttlMs, epoch: member.epochNumber };
      async function plan(row: LockRow | null): Promise<Plan<Lock> | null> {
        if (row === null) await checkNewLock();
        const grant = planGrant(request.name, row, wish);
        return grant && planOf(grant);
      }
      return change(request, plan, (row) => {
        throw takenError(row as LockRow);
      });
    },
    renew: async (request, fence) => {
      async function plan(row: LockRow | null): Promise<Plan<Lock> | null> {
        const renewal = planRenewal(row, fence, member.epochNumber);
        return renewal && planOf(renewal);
      }
      return change(request, plan, () => {
        throw new AgentError('conflict', `the fence ${fence} has lost the lock ${request.name}`);
      });
    },
    release: async (request, fence, holdMs) => {
      async function plan(row: LockRow | null): Promise<Plan<boolean> | null> {
        const command = planRelease(row, fence, holdMs > 0 ? deps.clusterWallMs() + holdMs : null);
        return command && { commands: [command], result: () => true };
      }
      return change(request, plan, () => false);
    },
  };
}
