/** Waits for a lock, and with `--leader` for the lead first. */
import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../../base/brand.ts';
import { errorText } from '../../base/error.ts';
import { type Client, ClientError } from '../../client/index.ts';
import { timetableOf } from '../../locks/rules/timetable.ts';
import { explained } from '../client/failure.ts';
import { passes } from '../client/poll.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';
import { type Instant, instantNow, msSince } from './instant.ts';

const pollMs: Ms = 100;
const askMsMax: Ms = 10_000;

export interface LockWanted {
  readonly name: string;
  readonly ttlMs: Ms;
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
async function actingLeaderOf(client: Client): Promise<string> {
  const { acting, leader } = await client.getLeader({}, { timeoutMs: askMsMax });
  if (acting && leader !== null) return leader.peerId;
  const who = leader === null ? 'nobody does' : `${leader.name} does`;
  throw new ExitError('not now', `this node does not act as the leader; ${who}`);
}

/** Asks only this node, and so costs the leader nothing. */
async function isTaken(client: Client, name: string): Promise<boolean> {
  return client.getLock({ name }, { timeoutMs: askMsMax }).then(
    () => true,
    () => false,
  );
}

const isHeldByOther = (thrown: unknown): thrown is ClientError =>
  thrown instanceof ClientError && thrown.problem?.fence !== undefined;

export async function acquire(client: Client, io: Io, wanted: LockWanted): Promise<Grant> {
  const { name, ttlMs, waits, needsLead } = wanted;
  const how = { idempotencyKey: randomUUID(), timeoutMs: askMsMax };
  /** Each kind of obstacle is told once. */
  const told = new Set<string>();
  for (;;) {
    try {
      const leader = needsLead ? await actingLeaderOf(client) : null;
      const sent = instantNow();
      const { fence } = await client.acquireLock({ name, body: { ttlMs } }, how);
      // After a slow answer too little time may be left. A repeat with the same key renews.
      if (msSince(sent) < timetableOf(ttlMs).termMs / 2) return { fence, sent, leader };
    } catch (thrown) {
      const isBusy = isHeldByOther(thrown);
      if (isBusy && !waits) throw new ExitError('not now', thrown.message);
      if (!waits || !(isBusy || thrown instanceof ExitError || passes(thrown))) throw thrown;
      const kind = thrown instanceof ClientError ? thrown.code : 'lead';
      if (!told.has(kind)) io.err(`bellwether: ${clean(errorText(explained(thrown)))}; waiting\n`);
      told.add(kind);
      do await wait(isBusy ? pollMs : 3 * pollMs);
      while (isBusy && (await isTaken(client, name)));
    }
  }
}
