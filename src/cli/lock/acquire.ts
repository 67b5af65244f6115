/** Waits for a lock, and with `--leader` for the lead first. */
import { randomUUID } from 'node:crypto';
import { type Client, ClientError } from '#api/client/index.ts';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { timetableOf } from '#fleet/locks/rules/timetable.ts';
import { explainFailure } from '../client/failure.ts';
import { passes } from '../client/poll.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { isStale } from '../staleness.ts';
import { clean } from '../table.ts';
import { type Instant, instantNow, msSince } from './instant.ts';

const pollMs: Ms = 100;
const askMsMax: Ms = 10_000;
/** The agent gives up first, so that a lost quorum is not taken for a silent agent. */
const confirmMsMax: Ms = 8000;
/** After a signal, a request in flight gets this long, so that its grant can be given back. */
const lastAnswerMs: Ms = 2000;

export interface LockWanted {
  readonly name: string;
  readonly ttlMs: Ms;
  readonly holdMs: Ms;
  readonly waits: boolean;
  readonly needsLead: boolean;
}

export interface Grant {
  readonly fence: number;
  /** When the request was first sent. */
  readonly sent: Instant;
  /** With `needsLead`, the peer id of the leader that the job runs beside. */
  readonly leader: string | null;
}

/** Throws `not now` unless the agent acts as the leader. */
async function actingLeaderOf(client: Client, signal: AbortSignal): Promise<string> {
  const { acting, leader } = await client.getLeader({}, { timeoutMs: askMsMax, signal });
  if (acting && leader !== null) return leader.peerId;
  const who = leader === null ? 'nobody does' : `${leader.name} does`;
  throw new ExitError('not now', `this node does not act as the leader; ${who}`);
}

/** Asks only this node, and so costs the leader nothing. A stale copy may miss the release. */
async function isTaken(client: Client, name: string, signal: AbortSignal): Promise<boolean> {
  return client.getLock({ name }, { timeoutMs: askMsMax, signal }).then(
    ({ staleMs }) => !isStale(staleMs),
    () => false,
  );
}

const isHeldByOther = (thrown: unknown): thrown is ClientError =>
  thrown instanceof ClientError && thrown.problem?.fence !== undefined;

/** The exit code of an unknown outcome means a job that was cut short, and none has started. */
function withoutJob(thrown: unknown, { name, holdMs }: LockWanted): unknown {
  if (!(thrown instanceof ClientError && thrown.code === 'outcome-unknown')) return thrown;
  const hold = holdMs > 0 ? ". If it was granted, 'bellwether status' shows its hold" : '';
  const text = `the lock ${name} was not confirmed, so the job was not started: ${thrown.message}`;
  const exit = thrown.problem === null ? 'no agent' : 'no leader';
  return new ExitError(exit, `${text}${hold}`, { cause: thrown });
}

/** Resolves with null if `stopped` has ended the wait. A grant may come all the same. */
export async function acquire(
  client: Client,
  io: Io,
  wanted: LockWanted,
  stopped: AbortSignal,
): Promise<Grant | null> {
  const { name, ttlMs, holdMs, waits, needsLead } = wanted;
  const givenUp = new AbortController();
  stopped.addEventListener('abort', () => setTimeout(() => givenUp.abort(), lastAnswerMs).unref());
  const how = { idempotencyKey: randomUUID(), timeoutMs: askMsMax, signal: givenUp.signal };
  /** Each kind of obstacle is reported once. */
  const told = new Set<string>();
  while (!stopped.aborted) {
    try {
      const leader = needsLead ? await actingLeaderOf(client, stopped) : null;
      const sent = instantNow();
      const request = { name, timeoutMs: confirmMsMax, body: { ttlMs, holdMs } };
      const { fence } = await client.acquireLock(request, how);
      // After a slow answer too little time may be left. A repeat with the same key renews.
      if (stopped.aborted || msSince(sent) < timetableOf(ttlMs).termMs / 2)
        return { fence, sent, leader };
    } catch (thrown) {
      if (stopped.aborted) break;
      const isBusy = isHeldByOther(thrown);
      if (isBusy && !waits) throw new ExitError('not now', thrown.message);
      if (!waits || !(isBusy || thrown instanceof ExitError || passes(thrown)))
        throw withoutJob(thrown, wanted);
      const kind = thrown instanceof ClientError ? thrown.code : 'lead';
      if (!told.has(kind))
        io.err(`bellwether: ${clean(errorText(explainFailure(thrown)))}; waiting\n`);
      told.add(kind);
      do await pause(isBusy ? pollMs : 3 * pollMs, stopped);
      while (isBusy && !stopped.aborted && (await isTaken(client, name, stopped)));
    }
  }
  return null;
}
