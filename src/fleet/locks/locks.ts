/** The operations on locks. Any voter plans them from its own catalog, and the log decides. */
import { hash, randomBytes, randomInt } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { simpleCommandsOf } from '#base/wire/files/adds-command.ts';
import { locksMax, lockTtlMsMax } from '#base/wire/fleet/lock.ts';
import { spanOf } from '#base/words.ts';
import { beyondName, checkScope, type Rights } from '#cluster/access/api.ts';
import type { Node } from '#cluster/node/node.ts';
import { commit, type Plan } from '#cluster/replica/commit.ts';
import { type Lock, readLock, readLocks, shownLock } from './rows.ts';
import {
  freeSlots,
  type LockChange,
  type LockRow,
  type LockWish,
  planGrant,
  planRelease,
  planRenewal,
  planRepeat,
} from './rules/changes.ts';
import { isEpochOpen, startTakeOverLoop, type TakeOverDeps } from './take-over-loop.ts';

/** Takes share the catalog's readers and the log with renewals, which must never wait for long. */
const takesInFlightMax = 32;

export interface LockDeps extends TakeOverDeps {
  readonly node: TakeOverDeps['node'] & Pick<Node, 'certificate' | 'directory'>;
  readonly clusterWallMs: () => Ms;
  /** Asks a member for the row, with every change that was committed before. */
  readonly askRow: (member: string, name: string) => Promise<LockRow | null>;
}

export interface LockRequest {
  readonly caller: Rights;
  readonly name: string;
  readonly timeoutMs: Ms;
}

export interface LockTerms {
  readonly ttlMs: Ms;
  /** Nobody else gets the lock for this long after the grant, however its job ends. */
  readonly holdMs: Ms;
}

export interface Locks {
  /** Both answer from this node's catalog. */
  list(): Promise<Lock[]>;
  get(name: string): Promise<Lock | null>;
  /** Throws `conflict` with the holder's `fence`. Requests with one key are one holder. */
  acquire(request: LockRequest, terms: LockTerms, key: string | null): Promise<Lock>;
  /** Throws `conflict` if the lock is lost. */
  renew(request: LockRequest, fence: number): Promise<Lock>;
  /** Resolves with whether the fence still had the lock. */
  release(request: LockRequest, fence: number, endsHold: boolean): Promise<boolean>;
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
  commands: simpleCommandsOf(command),
  result: (index) => shownLock(rowAt(index ?? 0)),
});

export function startLocks(deps: LockDeps): Locks {
  const { node } = deps;
  const { replica, stores, member } = node;
  const { stop } = startTakeOverLoop(deps);
  let takesInFlight = 0;

  /** After its store has failed, as on a full disk, this node's catalog never catches up. */
  async function currentRow(name: string, timeoutMs: Ms): Promise<LockRow | null> {
    if (replica.storage.failure() === null) {
      await replica.read(timeoutMs);
      return readLock(stores.catalog, name);
    }
    const fault = "this node's disk takes no writes, so it must ask the leader about locks";
    const { leader } = node.leadership.view();
    if (leader === null || leader === node.self)
      throw new AgentError('no-quorum', `${fault}, and it knows none`);
    return deps.askRow(node.directory.nameOf(leader), name).catch((cause: unknown) => {
      throw new AgentError('unavailable', `${fault}: ${errorText(cause)}`, { cause });
    });
  }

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
        const mayBeCurrent = attempt === 1 && replica.storage.failure() === null;
        const early = mayBeCurrent ? await planEarly().catch(() => null) : null;
        if (early !== null) return early;
        const row = await currentRow(name, timeoutMs);
        return (await plan(row)) ?? { commands: [], result: () => otherwise(row) };
      },
      `the lock ${name}`,
    );
  }

  /** The choice is random, so that takes at the same moment seldom want the same slot. */
  async function slotForNewLock(): Promise<number> {
    if (!(await isEpochOpen(node)))
      throw new AgentError(
        'unavailable',
        `a new epoch grants no lock in its first ${spanOf(lockTtlMsMax)} with a leader, ` +
          'because jobs of the old epoch may still run',
      );
    const free = freeSlots(await readLocks(stores.catalog));
    if (free.length === 0)
      throw new AgentError('overloaded', `${locksMax} locks are held, and that is the limit`);
    return free[randomInt(free.length)] as number;
  }

  async function take(
    request: LockRequest,
    { ttlMs, holdMs }: LockTerms,
    key: string | null,
  ): Promise<Lock> {
    const wish: LockWish = {
      // The rows are readable, and the key must stay the caller's own.
      holder: hash('sha256', key ?? randomBytes(16)).slice(0, 32),
      node: node.certificate().name,
      sinceMs: deps.clock.wallMs(),
      ttlMs,
      epoch: member.epochNumber,
      ...(holdMs > 0 && { holdEndMs: deps.clusterWallMs() + holdMs }),
    };
    async function plan(row: LockRow | null): Promise<Plan<Lock> | null> {
      if (row === null) return planOf(planGrant(request.name, wish, await slotForNewLock()));
      const repeat = planRepeat(row, wish);
      return repeat && planOf(repeat);
    }
    return change(request, plan, (row) => {
      throw takenError(row as LockRow);
    });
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
    acquire: async (request, terms, key) => {
      if (takesInFlight >= takesInFlightMax)
        throw new AgentError(
          'overloaded',
          `this node is taking ${takesInFlightMax} locks at this moment; try again`,
        );
      takesInFlight += 1;
      try {
        return await take(request, terms, key);
      } finally {
        takesInFlight -= 1;
      }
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
    release: async (request, fence, endsHold) => {
      async function plan(row: LockRow | null): Promise<Plan<boolean> | null> {
        const command = planRelease(
          row,
          fence,
          endsHold ? Number.POSITIVE_INFINITY : deps.reachedWallMs(),
        );
        return command && { commands: simpleCommandsOf(command), result: () => true };
      }
      return change(request, plan, () => false);
    },
  };
}
