/** Waits for a pin's verified copies, and says when the cluster cannot hold them. */
import { AgentError, withoutCode } from '../base/error.ts';
import { listOf, plural } from '../base/words.ts';
import type { AddedContent, Client, FreshPin, Pin } from '../client/index.ts';
import { asMissing, type Missing } from './client/failure.ts';
import { askUntil } from './client/poll.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { clean } from './table.ts';
import { wrapText } from './terminal.ts';

/** A machine whose `join` has just ended becomes a member within this time. */
const joinGraceMs = 5000;

/** A pin or a not-found problem, each with the applied index of the answering node. */
type PinAnswer = FreshPin | Missing;

/** The pin as of log entry `index`; null if this node has not applied that entry yet. */
export async function pinSince(
  client: Client,
  { cid, index }: Pick<AddedContent, 'cid' | 'index'>,
): Promise<PinAnswer | null> {
  const now = await client.getPin({ cid }).catch(asMissing);
  return now.appliedIndex < index ? null : now;
}

/** Whether the pin has its minimum of verified copies. */
export const hasCopies = ({ verified, min }: Pin): boolean => verified !== null && verified >= min;

/** Why a copy does not arrive, or null. */
export function obstacleOf({ copies }: Pin): string | null {
  const stuck = copies.find(({ status }) => status?.lastError && status.state !== 'pinned');
  return stuck?.status?.lastError ? `${stuck.node}: ${withoutCode(stuck.status.lastError)}` : null;
}

interface Shortage {
  /** The masters and workers that can take a copy now. */
  readonly holders: number;
  readonly text: string;
}

/** null if there are enough nodes for `min` copies, or if that is not known. */
async function shortageOf(client: Client, min: number): Promise<Shortage | null> {
  const answer = await client.listMembers().catch(() => null);
  if (answer === null) return null;
  const storing = answer.members.filter(
    ({ role, draining }) => (role === 'master' || role === 'worker') && !draining,
  );
  const down = storing.filter(({ state }) => state === 'failed' || state === 'left');
  const holders = storing.length - down.length;
  if (holders >= min) return null;
  const names = clean(listOf(down.map(({ name }) => name)));
  const absent = down.length === 0 ? '' : ` (down: ${names})`;
  const nodes = plural(min, 'master or worker', 'masters or workers');
  const need = `${plural(min, 'copy needs', 'copies need')} ${nodes}`;
  return { holders, text: `${need}, and the cluster has ${holders} in service${absent}` };
}

const warningOf = ({ text }: Shortage): string => `${text}; add a machine, or lower --min`;

/** For a command that does not wait. */
export async function warnOfTooFewNodes({ client, io }: Context, min: number): Promise<void> {
  const shortage = await shortageOf(client, min);
  if (shortage !== null) io.err(wrapText(`bellwether: ${warningOf(shortage)}\n`));
}

function tooFewNodes({ holders }: Shortage, { min }: Pin, target: string): ExitError {
  const command = /^@[^/:]+$/.test(target) ? `name set ${target.slice(1)}` : `pin add ${target}`;
  const fewer =
    `To accept ${plural(holders, 'copy', 'copies')}, run \`bellwether ${command} --min ` +
    `${holders}\`, and give new content --min ${holders}. `;
  return new ExitError(
    'not now',
    `the content is pinned, but cannot get ${plural(min, 'copy', 'copies')} until more nodes are ` +
      `in service. ${holders > 0 ? fewer : ''}To wait for them, give a time, as in --wait 10m`,
  );
}

/**
 * Returns the check of a pin that lacks copies. Too few nodes are reported at once, and end a wait
 * that was given no time. Other obstacles, such as full disks, are told in the leader's words.
 */
function createShortageCheck(
  { client, io, options }: Context,
  target: string | undefined,
): (pin: Pin) => Promise<void> {
  const startedMs = performance.now();
  let checkedMs = Number.NEGATIVE_INFINITY;
  let wasShort = false;
  let told = '';
  function tell(text: string): void {
    const erase = io.watched ? '\r\x1b[K' : '';
    if (text !== told) io.err(`${erase}${wrapText(`bellwether: ${clean(text)}\n`)}`);
    told = text;
  }
  return async (pin) => {
    if (performance.now() - checkedMs < joinGraceMs) return;
    checkedMs = performance.now();
    const shortage = await shortageOf(client, pin.min);
    if (shortage !== null && wasShort && options.wait === true)
      throw tooFewNodes(shortage, pin, target ?? pin.cid);
    wasShort = shortage !== null;
    const isUnplaced = pin.allocations.length < pin.min && checkedMs - startedMs >= joinGraceMs;
    if (shortage !== null) tell(warningOf(shortage));
    else if (isUnplaced && pin.why !== undefined) tell(`${pin.why} A lower --min ends the wait.`);
  };
}

/**
 * Waits until a pin has its minimum of verified copies, for as long as `--wait` allows. `target` is
 * `@NAME` for a name's version, whose copies only the name can lower.
 */
export async function waitForCopies(
  context: Context,
  added: Pick<AddedContent, 'cid' | 'index'> &
    Partial<Pick<AddedContent, 'min'> & { target: string }>,
  onReport: (pin: Pin) => void = () => undefined,
): Promise<Pin> {
  const limitMs = waitLimitMs(context.options);
  const checkShortage = createShortageCheck(context, added.target);
  const pin = await askUntil<PinAnswer | null>(null, {
    // A follower may be behind, and lack the pin or show its earlier policy.
    ask: async () => {
      const now = await pinSince(context.client, added);
      if (now === null || 'detail' in now) return now;
      if (!hasCopies(now)) await checkShortage(now);
      onReport(now);
      return now;
    },
    done: (now) => now !== null && ('detail' in now || hasCopies(now)),
    limitMs,
  });
  if (pin !== null && 'detail' in pin) throw new AgentError('not-found', pin.detail);
  if (pin !== null && hasCopies(pin)) return pin;
  const obstacle = pin === null ? null : obstacleOf(pin);
  const why = obstacle === null ? '' : ` (${clean(obstacle)})`;
  const { cid, min = pin?.min ?? 'more' } = added;
  throw new ExitError(
    'not now',
    `${cid} has ${pin?.verified ?? 'no known'} verified copies after ${limitMs / 1000} s, ` +
      `${min} wanted; it goes on${why}`,
  );
}

/** For `--wait` without a value. */
const waitMsDefault = 3_600_000;

/** How long a command's `--wait` option lets it wait; 0 if it is not given. */
export const waitLimitMs = ({ wait = 0 }: { readonly wait?: true | number }): number =>
  wait === true ? waitMsDefault : wait;
