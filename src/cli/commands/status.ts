/** The `status`, `members` and `leader` commands. */

import { type Command, Option } from 'commander';
import type {
  Client,
  DepartedMember,
  Leadership,
  Lock,
  Member,
  Status,
} from '#api/client/index.ts';
import { shortId } from '#base/system/release.ts';
import { heightText } from '#base/wording/chain-text.ts';
import { obstacleText } from '#base/wording/election-text.ts';
import { alarmLabel, degradedReasonText } from '#base/wording/health-text.ts';
import { spaced } from '#base/wording/phrases.ts';
import { rebalanceText } from '#base/wording/rebalance-text.ts';
import { spanOf } from '#base/words.ts';
import type { Act, Context, ReportError } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { federationLines } from '../federation-text.ts';
import { degradedText, incidentsText } from '../incident-text.ts';
import type { Io } from '../io.ts';
import { nodeFlags } from '../option-values.ts';
import { type Check, checkCodes, checkLine, checkOf, failedCheck } from '../status-check.ts';
import { ageOf, clean, sizeOf, tableOf } from '../table.ts';
import { fieldsText, wrapText } from '../terminal.ts';

/** Nagios gives up on a check after 10 s. */
const checkMsMax = 8000;

type Copies = NonNullable<Status['replication']>;

/** The time holds if this node has to send all that waits. Other holders can only shorten it. */
function sendingText(sending: NonNullable<Copies['sending']>, { bytesWaiting }: Copies): string {
  const { bytesPerSecond, limitBytesPerSecond: limit } = sending;
  const rate = `${sizeOf(bytesPerSecond)}/s to other zones, limit ${sizeOf(limit)}/s`;
  if (bytesWaiting === undefined || bytesPerSecond === 0) return rate;
  const time = ageOf((bytesWaiting / limit) * 1000);
  const waiting = `all copies wait for ${sizeOf(bytesWaiting)}`;
  return `${rate}; ${waiting}, which takes ${time} at the limit`;
}

/** A member or a former one, of which less is known. */
type MemberRow = (Member | DepartedMember) &
  Partial<Omit<Member, 'state'>> & { readonly departed?: true };

/** `/status` calls a cleanly stopped member `left`; the table keeps that for former members. */
export const stateText = ({
  state,
  departed,
  draining,
  flapping,
  alarms = [],
}: MemberRow): string =>
  [
    state === 'left' && !departed ? 'stopped' : state,
    ...(draining ? ['draining'] : []),
    ...(flapping ? ['flapping'] : []),
    ...alarms.map((alarm) => alarmLabel(alarm)),
  ].join(', ');

/** Health and score, or nothing for a member that is down: it reports neither. */
export const healthCells = ({
  state,
  health,
  score,
}: Pick<MemberRow, 'state' | 'health' | 'score'>): [string | undefined, number | null] =>
  state === 'failed' || state === 'left' ? [undefined, null] : [health, score ?? null];

/** A loopback URL of another machine is null, because it would lead to this one. */
const urlText = ({ statusUrl, name, state }: MemberRow): string | null =>
  statusUrl ?? (state === 'alive' ? `/status?node=${name}` : null);

const membersTable = (members: readonly MemberRow[], page: Status): string =>
  tableOf(
    [
      'NAME',
      'ROLE',
      'RANK',
      'STATE',
      'HEALTH',
      'SCORE',
      'LEADS',
      'ZONE',
      'VERSION',
      'LAST SEEN',
      'STATUS URL',
    ],
    members.map((each) => [
      each.name,
      each.role,
      each.rank ?? null,
      stateText(each),
      ...healthCells(each),
      each.name === page.election.leader?.name ? 'yes' : '',
      each.zone,
      each.release ? `${each.version}+${shortId(each.release)}` : (each.version ?? null),
      ageOf(each.lastSeenMs ?? null),
      urlText(each),
    ]),
    ['STATUS URL', 'LAST SEEN', 'HEALTH', 'VERSION', 'RANK'],
  );

export function quorumText({ election, degradedReason }: Status): string {
  const { quorum, failureTolerance } = election;
  const needed = `a quorum needs ${quorum}`;
  if (degradedReason === 'no-quorum') return `${needed}, and is lost`;
  if (election.evidenceAgeMs === null && failureTolerance === 0)
    return `${needed}, and how many more may fail is unknown`;
  return `${needed}, and ${failureTolerance === 0 ? 'no' : failureTolerance} more may fail`;
}

/** A node with one of these reasons still leads if no other can. */
const lastResort =
  /^(draining|unhealthy|disk-full|content-gone|packets-lost|loop-stalls|flapping|behind)$/;

function storeText({
  bytesStored,
  bytesFree,
  isRoomUnknown,
}: NonNullable<Status['replication']>): string {
  return `${sizeOf(bytesStored)}, free ${isRoomUnknown ? 'space unknown' : sizeOf(bytesFree)}`;
}

function canLeadText({ canLead, cannotLeadReason }: Status['node']): string {
  if (canLead) return 'yes';
  const reason = cannotLeadReason ?? '';
  return `${lastResort.test(reason) ? 'only as a last resort' : 'no'}: ${obstacleText(reason)}`;
}

function backupText({ snapshot, ageMs, isFromFuture }: NonNullable<Status['backup']>): string {
  if (snapshot === null) return `none is complete yet; scheduled ${spanOf(ageMs)} ago`;
  const age = isFromFuture
    ? `of unknown age, dated ${spanOf(ageMs)} ahead`
    : `${spanOf(ageMs)} old`;
  return `${age}, snapshot ${snapshot}`;
}

const locksShownMax = 10;

function lockText({ name, node, since, heldUntil, fence }: Lock): string {
  const how = heldUntil === null ? `since ${since}` : `ended, and is kept until ${heldUntil}`;
  return `${name}: through ${node}, ${how}; fence ${fence}`;
}

function changesText({ mode, degradedReason, incidents = [] }: Status): string {
  if (mode !== 'normal') return `not accepted: ${degradedReasonText(degradedReason)}`;
  const codes = incidents.map(({ code }) => code);
  if (codes.includes('writes-failing')) return 'only those without new content: see above';
  return codes.includes('writes-refused') ? 'refused for some names: see above' : 'accepted';
}

function statusText(page: Status): string {
  const { cluster, node, election, log, replication } = page;
  const leads = election.leader
    ? `${election.leader.name} (${election.leader.role})`
    : 'nobody, no leader is known';
  const voters = election.voters.map(({ name }) => name).join(', ');
  const lines: [string, string][] = [
    ['leader', `${leads}, term ${election.term}`],
    ['changes', changesText(page)],
    ['voters', `${voters}; ${quorumText(page)}`],
    ...cluster.strays.map(({ name, epoch, epochId }): [string, string] => [
      'stray',
      `${name} is in epoch ${epoch} (${epochId}), and neither side hears the other: see rejoin`,
    ]),
  ];
  for (const { detail, remedy } of page.warnings ?? [])
    lines.push(['warning', `${detail}; ${remedy}`]);
  if (page.paused) {
    const { by, reason, until } = page.paused;
    lines.push(['paused', `by ${by}: ${reason || 'no reason given'}; until ${until ?? 'resumed'}`]);
  }
  if (replication) {
    const { pins, underReplicated, arriving = 0, fetching, failed } = replication;
    const checking = replication.checking ? `, still to be checked ${replication.checking}` : '';
    const fresh = arriving > 0 ? `, just added and still being copied ${arriving}` : '';
    const short = `under-replicated ${underReplicated - arriving}${fresh}${checking}`;
    lines.push(['pins', `${pins}, ${short}`]);
    lines.push(['copies', `fetching ${fetching}, failed ${failed}`]);
    if (replication.sending) lines.push(['sending', sendingText(replication.sending, replication)]);
    const moving = replication.rebalance && rebalanceText(replication.rebalance);
    if (moving) lines.push(['balance', moving]);
    lines.push(['store', storeText(replication)]);
  }
  for (const lock of page.locks?.slice(0, locksShownMax) ?? [])
    lines.push(['lock', lockText(lock)]);
  const locksLeft = (page.locks?.length ?? 0) - locksShownMax;
  if (locksLeft > 0) lines.push(['lock', `and ${locksLeft} more, which --json lists`]);
  if (page.locks?.length && page.mode !== 'normal')
    lines.push(['lock', "this node's view may be stale: these locks may have been released"]);
  if (page.backup) lines.push(['backup', backupText(page.backup)]);
  for (const { name, chain } of page.members)
    if (chain) {
      const head = heightText(chain.height, chain.epochsBehind);
      lines.push(['lotus', clean(`${name}: ${spaced(chain.state)}, ${chain.network}, ${head}`)]);
    }
  const { engine = 'embedded' } = page.content ?? {};
  if (page.federation) lines.push(...federationLines(page.federation, engine));
  const stored =
    engine === 'embedded' ? 'mirrored pins or earlier copies are in' : 'copies are stored in';
  if (page.publishesContent)
    lines.push(['public', `${stored} this node's kubo, which serves them to anybody`]);
  const details: [string, string][] = [
    ['node', `${node.name}, ${node.role}, ${election.state}, version ${node.version}`],
    ['can lead', canLeadText(node)],
    ['cluster', `${cluster.name} ${cluster.id}`],
    ['epoch', `${cluster.epoch}, id ${cluster.epochId}`],
    ['log', `committed ${log.commitIndex}, applied here ${log.appliedIndex}`],
    ['engine', engine],
  ];
  const told = fieldsText(lines, 9);
  const members = membersTable(page.members, page);
  return `${incidentsText(page.incidents)}${told}\n${fieldsText(details, 9)}\n${members}`;
}

const leaderText = ({ leader, term, acting }: Leadership): string =>
  `${leader?.name} (${leader?.role}) leads in term ${term}${acting ? ', and is this node' : ''}` +
  `${leader?.statusUrl ? `; its API is at ${leader.statusUrl}` : ''}\n`;

/** JSON, which passes no client, keeps the reason's code. People get the incident. */
async function leaderlessText(client: Client | null, { reason }: Leadership): Promise<string> {
  if (client === null) return `nobody leads: ${reason ?? 'no reason given'}`;
  const incident = await degradedText(client);
  return incident
    ? `nobody leads. ${incident}`
    : `nobody leads: ${degradedReasonText(reason ?? 'unknown')}`;
}

async function statusOf({ client, options }: Context): Promise<Status> {
  const { node, check } = options as { node?: string; check?: true };
  return client.getStatus({ node }, check && { timeoutMs: checkMsMax });
}

function printCheck(check: Check, io: Io, json: boolean): number {
  io.out(json ? `${JSON.stringify(check)}\n` : checkLine(check));
  return checkCodes[check.state];
}

async function status(context: Context): Promise<void> {
  const page = await statusOf(context);
  const { io, json, options } = context;
  if (options.check) context.exit(printCheck(checkOf(page), io, json));
  else context.print(page, () => statusText(page));
}

const reportFailedCheck: ReportError = (thrown, io, { check, json }) =>
  check ? printCheck(failedCheck(thrown), io, json === true) : null;

export function addStatusCommands(program: Command, act: Act): void {
  program
    .command('status')
    .description('show the leader, members, log and pins as this agent sees them')
    .option(...nodeFlags)
    .addOption(
      new Option(
        '--check',
        'print one line, and exit with 0 (fine), 1 (warning), 2 (critical) or 3 (unknown); ' +
          'warnings about the set-up do not count',
      ).conflicts('watch'),
    )
    .action(act(status, reportFailedCheck));
  program
    .command('members')
    .alias('nodes')
    .description('list members with role, rank, state and, if it fits, API URL')
    .option(...nodeFlags)
    .action(
      act(async (context) => {
        const page = await statusOf(context);
        const { members, departed = [] } = page;
        const more = { departed: true, lastSeenMs: null, statusUrl: null } as const;
        const gone = departed.map((each) => ({ ...each, ...more }));
        const all = [...members, ...gone];
        context.print(all, () => membersTable(all, page));
      }),
    );
  program
    .command('leader')
    .description('show the leader; exits with 5 if there is none')
    .action(
      act(async ({ client, json, print }) => {
        const answer = await client.getLeader();
        if (answer.leader === null)
          throw new ExitError('no leader', await leaderlessText(json ? null : client, answer));
        print(answer, () => wrapText(leaderText(answer)));
      }),
    );
}
