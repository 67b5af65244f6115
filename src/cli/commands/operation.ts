/**
 * Commands that maintain a running cluster: hand the lead over, drain, pause, leave, forget, and
 * ask first whether a node may stop. Each ends with 0 only if what was asked for has come about.
 */
import { hostname, userInfo } from 'node:os';
import type { Command } from 'commander';
import { AgentError, asAgentError } from '../../base/error.ts';
import type {
  Candidate,
  DrainState,
  PauseState,
  SafeToStop,
  SwitchoverAnswer,
} from '../../operations/api.ts';
import type { Role } from '../../wire/member.ts';
import type { Client } from '../client/client.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs } from '../option-values.ts';
import { programText } from '../program-name.ts';
import { tableOf } from '../table.ts';

const drainMsDefault = 600_000;

function userName(): string {
  try {
    return userInfo().username;
  } catch (thrown) {
    // A user without a name, as `docker run --user 1001` makes one.
    if (thrown instanceof Error && 'code' in thrown) return `uid ${process.getuid?.()}`;
    throw thrown;
  }
}

/** Who asks, for the log: nothing checks it. */
export const ownerOf = (): string => `${userName()}@${hostname()}`.slice(0, 128);

const candidatesText = (candidates: readonly Candidate[]): string =>
  tableOf(
    ['CANDIDATE', 'ROLE', 'CAN LEAD NOW', 'WHY NOT'],
    candidates.map(({ name, role, electable, reason, detail }) => [
      name,
      role,
      electable ? 'yes' : 'no',
      reason === null ? '' : `${reason} (${detail})`,
    ]),
  );

async function switchover({ client, options, tell }: Context): Promise<void> {
  const { to, dryRun = false } = options as { to?: string; dryRun?: boolean };
  const json = { ...(to === undefined ? {} : { to }), dryRun };
  type Refusal = { readonly detail: string; readonly candidates?: readonly Candidate[] };
  const answer = await client.call<SwitchoverAnswer & Refusal>('POST', '/v1/leader/transfer', {
    json,
    acceptProblem: [409],
  });
  const { candidates = [], from, term } = answer;
  if (typeof answer.moved !== 'boolean')
    throw new ExitError(
      'conflict',
      `the lead did not move: ${answer.detail}\n${candidatesText(candidates)}`.trimEnd(),
    );
  if (dryRun)
    tell(answer, () => `${from} would hand over to ${answer.to}\n${candidatesText(candidates)}`);
  else tell(answer, () => `${answer.to} leads in term ${term}, after ${from}\n`);
}

interface Self {
  readonly name: string;
  readonly role: Role;
}

const selfOf = async (client: Client): Promise<Self> => {
  const page = await client.call<{ node: Self }>('GET', '/status');
  return page.node;
};

const drainPath = (name: string): string => `/v1/drains/${encodeURIComponent(name)}`;

function drainText(state: DrainState): string {
  const { name, drained, leads, pinsAtRisk, allocated } = state;
  if (!state.draining) return `${name} is not draining\n`;
  if (drained) return `${name} is drained: it leads nothing and nothing would be missed\n`;
  const lead = leads ? 'still leads, ' : '';
  const relying =
    pinsAtRisk === null ? 'how many pins rely on it is not known' : `${pinsAtRisk} pins rely on it`;
  const placed = allocated === null ? '' : `, ${allocated} are allocated`;
  return `${name} is draining: ${lead}${relying}${placed}\n`;
}

function pauseText({ by, reason, until }: PauseState): string {
  const why = reason === '' ? '' : ` (${reason})`;
  const end = until === null ? '' : `, or until ${until}`;
  return `${by} paused the cluster${why}: nothing is copied until somebody resumes${end}`;
}

/** Asks until the node is drained, the time that was given is over, or a pause is in the way. */
async function untilDrained(
  client: Client,
  begun: DrainState,
  limitMs: number,
): Promise<DrainState> {
  const { name } = begun;
  type ProgressReport = { readonly state: DrainState; readonly pause: PauseState | null };
  const first: ProgressReport = { state: begun, pause: null };
  const { state, pause } = await askUntil(first, {
    ask: async (): Promise<ProgressReport> => {
      const now = await client.call<DrainState>('GET', drainPath(name));
      // What would be missed is not copied while the cluster is paused; all else goes on.
      if ((now.pinsAtRisk ?? 0) === 0) return { state: now, pause: null };
      return {
        state: now,
        ...(await client.call<Pick<ProgressReport, 'pause'>>('GET', '/v1/pause')),
      };
    },
    done: (seen) => seen.state.drained || !seen.state.draining || seen.pause !== null,
    limitMs,
  });
  if (state.drained) return state;
  if (!state.draining) throw new ExitError('conflict', `${name} is not draining any more`);
  if (pause !== null)
    throw new ExitError('not now', `${pauseText(pause)}\n${drainText(state).trimEnd()}`);
  throw new ExitError('not now', `not in time: ${drainText(state).trimEnd()}`);
}

async function drain({ client, args: [given], options, tell }: Context): Promise<void> {
  const name = given ?? (await selfOf(client)).name;
  const { reason = '', wait: waits } = options as { reason?: string; wait?: true | number };
  const limitMs = typeof waits === 'number' ? waits : drainMsDefault;
  const json = { owner: ownerOf(), reason };
  const begun = await client.call<DrainState>('PUT', drainPath(name), { json });
  const state = waits === undefined ? begun : await untilDrained(client, begun, limitMs);
  tell(state, () => drainText(state));
}

/** Tells the drain of a `leave` from one that a person wants whether or not the node leaves. */
const leaveReason = 'leaves';

/** Drains the node; answers whether that was for leaving alone. */
async function drainToLeave(client: Client, name: string): Promise<boolean> {
  const before = await client.call<DrainState>('GET', drainPath(name));
  const json = { owner: ownerOf(), reason: leaveReason };
  const begun = before.draining
    ? before
    : await client.call<DrainState>('PUT', drainPath(name), { json });
  await untilDrained(client, begun, drainMsDefault);
  return !before.draining || before.reason === leaveReason;
}

/** The node stays, so it works again; the refusal says how it stands now. */
async function stay(client: Client, name: string, refusal: AgentError): Promise<AgentError> {
  const { code, message } = refusal;
  const stands = await client.call('DELETE', drainPath(name)).then(
    () => 'it is not drained any more',
    (thrown: unknown) => `it is still drained (${asAgentError(thrown).message}): use undrain`,
  );
  return new AgentError(code, `${message}\n${name} stays; ${stands}`, { cause: refusal });
}

const mayStop = (client: Client): Promise<SafeToStop> =>
  client.call('GET', '/safe-to-stop', { accept: [503] });

const untilSafe = async (ask: () => Promise<SafeToStop>, limitMs: number): Promise<SafeToStop> =>
  askUntil(await ask(), { ask, done: ({ safe }) => safe, limitMs });

async function leave({ client, options, tell }: Context): Promise<void> {
  const { drain: drains = false, force = false } = options as { drain?: boolean; force?: boolean };
  const { name, role } = await selfOf(client);
  // A leecher takes no drain: what it stored before it became one is copied elsewhere anyway.
  if (drains && role === 'leecher') await untilSafe(() => mayStop(client), drainMsDefault);
  const undrains = drains && role !== 'leecher' && (await drainToLeave(client, name));
  const json = { force, owner: ownerOf() };
  const done = await client.call('POST', '/v1/leave', { json }).catch(async (thrown: unknown) => {
    const refused = thrown instanceof AgentError && thrown.code !== 'outcome-unknown';
    throw undrains && refused ? await stay(client, name, thrown) : thrown;
  });
  tell(done, () => `${name} has left the cluster; its agent ends\n`);
}

async function pause({ client, options, tell }: Context): Promise<void> {
  const { reason = '', for: forMs = null } = options as { reason?: string; for?: number };
  const json = { owner: ownerOf(), reason, forMs };
  const state = await client.call<PauseState>('PUT', '/v1/pause', { json });
  const until = state.until === null ? 'until somebody resumes' : `until ${state.until}`;
  tell(state, () => `automatic actions are paused ${until}, by ${state.by}\n`);
}

const turnMsDefault = 60_000;
const waitMsDefault = 600_000;

interface StopOptions {
  readonly reserve?: true | number;
  readonly wait?: true | number;
  readonly release?: true;
}

async function safeToStop({ client, options, tell }: Context): Promise<void> {
  const { reserve, wait: waits, release } = options as StopOptions;
  if (release) {
    const done = await client.call('DELETE', '/v1/safe-to-stop');
    tell(done, () => 'the turn is given back: this node stays\n');
    return;
  }
  const json = { forMs: typeof reserve === 'number' ? reserve : turnMsDefault };
  const ask = (): Promise<SafeToStop> =>
    reserve === undefined
      ? mayStop(client)
      : client.call('POST', '/v1/safe-to-stop', { json, accept: [503] });
  const answer = await untilSafe(ask, waits === true ? waitMsDefault : (waits ?? 0));
  if (!answer.safe)
    throw new ExitError(
      'not now',
      answer.reasons.map(({ code, detail }) => `${code}: ${detail}`).join('\n'),
    );
  const turn = `, and nobody else for ${json.forMs / 1000} s or until it is back`;
  const hasTurn = reserve !== undefined && answer.reserved !== false;
  tell(answer, () => `this node may stop${hasTurn ? turn : ''}\n`);
}

function addMemberCommands(program: Command, act: Act): void {
  program
    .command('drain')
    .description('empties a node: no lead, no new copies, its copies are made elsewhere')
    .argument('[name]', 'default: this node')
    .option('--reason <text>')
    .option('--wait [duration]', 'until nothing relies on it (default: at most 10m)', durationMs)
    .action(act(drain));
  program
    .command('undrain')
    .description('ends a drain')
    .argument('[name]', 'default: this node')
    .action(
      act(async ({ client, args: [given], tell }) => {
        const name = given ?? (await selfOf(client)).name;
        const state = await client.call<DrainState>('DELETE', drainPath(name));
        tell(state, () => drainText(state));
      }),
    );
  program
    .command('leave')
    .description('this node stops being a member, and its agent ends')
    .option('--drain', 'drain it first, and wait for that')
    .option('--force', 'even where it would be missed')
    .action(act(leave));
  program
    .command('forget')
    .description('removes a member that is gone for good; one that is not trusted: revoke')
    .argument('<name>')
    .option('--force', 'even though it is alive, or the last that has the authority key')
    .action(
      act(async ({ client, args: [name = ''], options, tell }) => {
        const query = { owner: ownerOf(), force: options.force === true ? 'true' : 'false' };
        const path = `/v1/members/${encodeURIComponent(name)}`;
        const done = await client.call<{ peerId: string }>('DELETE', path, { query });
        const more =
          'Its certificate still counts for up to 90 days. If the machine may be in other hands, ' +
          `also, on a master: ${programText()} revoke ${done.peerId}`;
        tell(done, () => `${name} is forgotten\n${more}\n`);
      }),
    );
}

export function addOperationCommands(program: Command, act: Act): void {
  program
    .command('switchover')
    .description('hands the lead over; ends with 0 only when the new leader confirms it')
    .option('--to <name>', 'the member that shall lead (default: the best candidate)')
    .option('--dry-run', 'only asks every candidate whether it could lead now')
    .action(act(switchover));
  addMemberCommands(program, act);
  program
    .command('pause')
    .description('pauses every automatic action of the cluster; elections go on')
    .option('--reason <text>')
    .option('--for <duration>', 'such as 30m (default: until somebody resumes)', durationMs)
    .action(act(pause));
  program
    .command('resume')
    .description('ends a pause')
    .action(
      act(async ({ client, tell }) => {
        const done = await client.call('DELETE', '/v1/pause');
        tell(done, () => 'automatic actions go on\n');
      }),
    );
  program
    .command('safe-to-stop')
    .description('whether this node may stop now; ends with 9 and the reasons if not')
    .option(
      '--reserve [duration]',
      'and nobody else until this node is back (default: 1m)',
      durationMs,
    )
    .option('--wait [duration]', 'asks again until it may (default: at most 10m)', durationMs)
    .option('--release', 'gives the turn back')
    .action(act(safeToStop));
}
