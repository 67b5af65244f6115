/**
 * The maintenance commands: `switchover`, `drain`, `pause`, `leave`, `forget` and `safe-to-stop`.
 * Each exits with code 0 only if the requested state was reached.
 */

import { hostname, userInfo } from 'node:os';
import type { Command } from 'commander';
import { firstAnswering } from '#api/client/connect.ts';
import {
  type Candidate,
  type Client,
  ClientError,
  type Drain,
  type Pause,
  type SafeToStop,
} from '#api/client/index.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { plural } from '#base/words.ts';
import { boundText, soleStateText } from '#cluster/prediction/objections.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs } from '../option-values.ts';
import { programText } from '../program-name.ts';
import { keepKeyFlags, keepKeyOf, lossText, shutOutText } from '../shut-out-text.ts';
import { tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';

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

/** The user and host, recorded with the operation. It is not authenticated. */
export const userAtHost = (): string => `${userName()}@${hostname()}`.slice(0, 128);

const candidatesText = (candidates: readonly Candidate[]): string =>
  tableOf(
    ['CANDIDATE', 'ROLE', 'CAN LEAD NOW', 'WHY NOT'],
    candidates.map(({ name, role, electable, detail }) => [
      name,
      role,
      electable ? 'yes' : 'no',
      detail ?? '',
    ]),
  );

async function switchover({ client, io, json, options, print }: Context): Promise<void> {
  const { to, dryRun = false } = options as { to?: string; dryRun?: boolean };
  const answer = await client.transferLeadership({ body: { to, dryRun } }).catch((thrown) => {
    if (!(thrown instanceof ClientError) || thrown.status !== 409) throw thrown;
    const table = candidatesText(thrown.problem?.candidates ?? []);
    const text = `leadership was not transferred: ${thrown.message}\n${table}`;
    throw new ExitError('conflict', text.trimEnd());
  });
  const { candidates, from, term, takesBack } = answer;
  const done = dryRun
    ? `${from} would hand over to ${answer.to}\n${candidatesText(candidates)}`
    : `${answer.to} leads in term ${term}, after ${from}\n`;
  print(answer, () => done);
  if (takesBack === undefined || json) return;
  io.err(
    `bellwether: ${takesBack} has a higher rank, and will take the lead back soon, unless the ` +
      `cluster is paused. To prevent that, drain ${takesBack}, or change a rank with 'role set'\n`,
  );
}

const selfOf = async (client: Client) => (await (await firstAnswering(client)).getStatus()).node;

function drainText(state: Drain): string {
  const { name, drained, leads, pinsAtRisk, allocated } = state;
  if (!state.draining) return `${name} is not draining\n`;
  if (drained) {
    const staying = allocated
      ? `It keeps its copies of ${plural(allocated, 'pin')} until they are released. If too few ` +
        'other nodes can take a pin, status counts it as below its minimum.\n'
      : '';
    const against = (state.reasons ?? []).map(({ detail }) => detail).join('; ');
    const verdict =
      against === '' ? 'and it may be stopped' : `but it should not stop now: ${against}`;
    return `${name} is drained: it does not lead, ${verdict}\n${staying}`;
  }
  const lead = leads ? 'still leads, ' : '';
  const relying =
    pinsAtRisk === null
      ? 'how many pins rely on it is not known'
      : `${plural(pinsAtRisk, 'pin relies', 'pins rely')} on it`;
  const placed = allocated === null ? '' : `, ${allocated} are allocated`;
  const remedy =
    `'bellwether pin ls --node ${name}' lists its pins, and 'pin add CID --anywhere' removes ` +
    "a rule, also that of a name's old version";
  const rules = state.pinsBound ? `; ${boundText(state.pinsBound)}: change them. ${remedy}` : '';
  const sole = (state.soleStates ?? []).map((one) => `; ${soleStateText(one)}`).join('');
  return `${name} is draining: ${lead}${relying}${placed}${rules}${sole}\n`;
}

/** Whether all remaining pins have rules that allow no other node. */
const isBlockedByRules = ({ pinsAtRisk, pinsBound = 0 }: Drain): boolean =>
  pinsBound > 0 && pinsAtRisk === pinsBound;

function pauseText({ by, reason, until }: Pause): string {
  const why = reason === '' ? '' : ` (${reason})`;
  const end = until === null ? '' : `, or until ${until}`;
  return `${by} paused the cluster${why}: nothing is copied until somebody resumes${end}`;
}

/** Polls until the node is drained, the time is over, or a pause or a rule blocks it. */
async function untilDrained(client: Client, begun: Drain, limitMs: number): Promise<Drain> {
  const { name } = begun;
  type ProgressReport = { readonly state: Drain; readonly pause: Pause | null };
  const first: ProgressReport = { state: begun, pause: null };
  const { state, pause } = await askUntil(first, {
    ask: async (): Promise<ProgressReport> => {
      const now = await client.getDrain({ name });
      // A pause blocks only the drain of a node whose copies are still needed.
      if ((now.pinsAtRisk ?? 0) === 0) return { state: now, pause: null };
      return {
        state: now,
        ...(await client.getPause()),
      };
    },
    done: ({ state: now, pause: paused }) =>
      now.drained || !now.draining || paused !== null || isBlockedByRules(now),
    limitMs,
  });
  if (state.drained) return state;
  if (!state.draining) throw new ExitError('conflict', `${name} is not draining any more`);
  if (pause !== null)
    throw new ExitError('not now', `${pauseText(pause)}\n${drainText(state).trimEnd()}`);
  const late = isBlockedByRules(state) ? '' : 'not in time: ';
  throw new ExitError('not now', `${late}${drainText(state).trimEnd()}`);
}

async function drain({ client, args: [given], options, print }: Context): Promise<void> {
  const name = given ?? (await selfOf(client)).name;
  const { reason = '', wait: waits } = options as { reason?: string; wait?: true | number };
  const limitMs = typeof waits === 'number' ? waits : drainMsDefault;
  const body = { owner: userAtHost(), reason };
  const begun = await client.drainMember({ name, body });
  const state = waits === undefined ? begun : await untilDrained(client, begun, limitMs);
  print(state, () => wrapText(drainText(state)));
}

/** Marks a drain that `leave` started, as opposed to one that an operator requested. */
const leaveReason = 'leaves';

/** Drains the node, and returns whether the drain exists only for the leave. */
async function drainToLeave(client: Client, name: string): Promise<boolean> {
  const before = await client.getDrain({ name });
  const body = { owner: userAtHost(), reason: leaveReason };
  const begun = before.draining ? before : await client.drainMember({ name, body });
  await untilDrained(client, begun, drainMsDefault);
  return !before.draining || before.reason === leaveReason;
}

/** The leave was refused: undoes the drain, and adds the result to the error. */
async function stay(client: Client, name: string, refusal: AgentError): Promise<AgentError> {
  const { code, message } = refusal;
  const stands = await client.undrainMember({ name }).then(
    () => 'it is not drained any more',
    (thrown: unknown) => `it is still drained (${asAgentError(thrown).message}): use undrain`,
  );
  return new AgentError(code, `${message}\n${name} stays; ${stands}`, { cause: refusal });
}

/** No wait gives the cluster another node for the copies of its writes. */
const isSettled = ({ safe, reasons }: SafeToStop): boolean =>
  safe || (reasons.length > 0 && reasons.every(({ code }) => code === 'writes'));

const untilSafe = async (ask: () => Promise<SafeToStop>, limitMs: number): Promise<SafeToStop> =>
  askUntil(await ask(), { ask, done: isSettled, limitMs });

async function leave(context: Context): Promise<void> {
  const { client: agents, options, print } = context;
  const client = await firstAnswering(agents);
  const { drain: drains = false, force = false } = options as { drain?: boolean; force?: boolean };
  const { name, role } = (await client.getStatus()).node;
  // A leecher cannot be drained; copies from an earlier role are moved automatically.
  if (drains && role === 'leecher') await untilSafe(() => client.getSafeToStop(), drainMsDefault);
  const undrains = drains && role !== 'leecher' && (await drainToLeave(client, name));
  const body = { force, owner: userAtHost(), keepKey: keepKeyOf(context) };
  const done = await client.leaveCluster({ body }).catch(async (thrown: unknown) => {
    const refused =
      thrown instanceof ClientError && thrown.problem && thrown.code !== 'outcome-unknown';
    throw undrains && refused ? await stay(client, name, thrown) : thrown;
  });
  const rest = 'Its data folder and its kubo keep the content that they have, until you delete it.';
  const more = wrapText(`${rest}\n${shutOutText(done)}`);
  print(done, () => `${name} has left the cluster; its agent is stopping\n${more}`);
}

async function pause({ client, options, print }: Context): Promise<void> {
  const { reason = '', for: forMs = null } = options as { reason?: string; for?: number };
  const body = { owner: userAtHost(), reason, forMs };
  const state = await client.pauseCluster({ body });
  const until = state.until === null ? 'until somebody resumes' : `until ${state.until}`;
  print(state, () => `automatic actions are paused ${until}, by ${state.by}\n`);
}

const reservationMsDefault = 60_000;
const waitMsDefault = 600_000;

interface StopOptions {
  readonly reserve?: true | number;
  readonly wait?: true | number;
  readonly release?: true;
  readonly allowDowntime?: true;
}

async function safeToStop({ client: agents, options, print, json }: Context): Promise<void> {
  const client = await firstAnswering(agents);
  const { reserve, wait: waits, release, allowDowntime } = options as StopOptions;
  if (release) {
    const done = await client.releaseStop();
    print(done, () => 'the stop reservation is released\n');
    return;
  }
  const body = {
    forMs: typeof reserve === 'number' ? reserve : reservationMsDefault,
    allowDowntime,
  };
  const ask = (): Promise<SafeToStop> =>
    reserve === undefined ? client.getSafeToStop({ allowDowntime }) : client.reserveStop({ body });
  const answer = await untilSafe(ask, waits === true ? waitMsDefault : (waits ?? 0));
  const reasons = answer.reasons.map(({ code, detail }) => (json ? `${code}: ${detail}` : detail));
  if (answer.reasons.some(({ code }) => code.startsWith('writes')))
    reasons.push('--allow-downtime accepts that writes fail until this node is back');
  if (!answer.safe) throw new ExitError('not now', reasons.join('\n'));
  const turn = `, and nobody else for ${body.forMs / 1000} s or until it is back`;
  const isReserved = reserve !== undefined && answer.reserved !== false;
  const short = answer.pinsBound
    ? `Start it again soon: ${boundText(answer.pinsBound)} to keep the minimum meanwhile.\n`
    : '';
  print(answer, () => wrapText(`this node may stop${isReserved ? turn : ''}\n${short}`));
}

async function forget(context: Context): Promise<void> {
  const { client, args, options, print } = context;
  const [name = ''] = args;
  const lost = await lossText(context, name);
  const done = await client.forgetMember({
    name,
    owner: userAtHost(),
    force: options.force === true,
    keepKey: keepKeyOf(context),
  });
  const more =
    'Its certificate still counts for up to 90 days. If the machine may be in other hands, ' +
    `also, on a master: \`${programText()} revoke ${done.peerId}\``;
  print(done, () => wrapText(`${name} is forgotten\n${lost}${more}\n${shutOutText(done)}`));
}

function addMemberCommands(program: Command, act: Act): void {
  program
    .command('drain')
    .description('move leadership and copies away from a node')
    .argument('[name]', 'default: this node')
    .option('--reason <text>', 'reason to record')
    .option(
      '--wait [duration]',
      'wait until the node is drained (default: at most 10m)',
      durationMs,
    )
    .action(act(drain));
  program
    .command('undrain')
    .description('cancel a drain')
    .argument('[name]', 'default: this node')
    .action(
      act(async ({ client, args: [given], print }) => {
        const name = given ?? (await selfOf(client)).name;
        const state = await client.undrainMember({ name }).catch(async (thrown: unknown) => {
          if (!(thrown instanceof ClientError && thrown.code === 'not-found')) throw thrown;
          // This fails for an unknown member. The agent's refusal of a known one has its peer id.
          await client.getDrain({ name });
          throw new AgentError('not-found', `${name} is not draining`, { cause: thrown });
        });
        print(state, () => `${name} is back in service\n`);
      }),
    );
  program
    .command('leave')
    .description('remove this node from the cluster and stop its agent')
    .option('--drain', 'drain the node first')
    .option('--force', 'leave even if quorum or copies depend on this node')
    .option(...keepKeyFlags)
    .action(act(leave));
  program
    .command('forget')
    .description('remove a member that is permanently gone (if it is untrusted, use revoke)')
    .argument('<name>', 'the member')
    .option('--force', 'remove it even if it is alive or holds the last CA key')
    .option(...keepKeyFlags)
    .action(act(forget));
}

export function addOperationCommands(program: Command, act: Act): void {
  program
    .command('switchover')
    .description('transfer leadership; exits with 0 only when the new leader confirms')
    .option('--to <name>', 'the new leader (default: the best candidate)')
    .option('--dry-run', 'only show which candidates could lead now')
    .action(act(switchover));
  addMemberCommands(program, act);
  program
    .command('pause')
    .description('pause all automatic actions of the cluster, except elections')
    .option('--reason <text>', 'reason to record')
    .option('--for <duration>', 'such as 30m (default: until resumed)', durationMs)
    .action(act(pause));
  program
    .command('resume')
    .description('resume automatic actions')
    .action(
      act(async ({ client, print }) => {
        const done = await client.resumeCluster();
        print(done, () => 'automatic actions are resumed\n');
      }),
    );
  program
    .command('safe-to-stop')
    .description('check whether this node can stop safely; exits with 9 and the reasons if not')
    .option(
      '--reserve [duration]',
      'reserve the stop, so that no other node stops meanwhile (default: 1m)',
      durationMs,
    )
    .option('--wait [duration]', 'wait until it is safe (default: at most 10m)', durationMs)
    .option('--allow-downtime', 'accept that writes fail for a lack of copies meanwhile')
    .option('--release', 'release the reservation')
    .action(act(safeToStop));
}
