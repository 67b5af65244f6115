/** The `usage`, `gc`, `pin verify`, `pin retry` and `pin reencode` commands. */

import type { Command } from 'commander';
import type {
  CollectedGarbage,
  Member,
  NodeUsage,
  Status,
  Usage,
  VerifiedCopies,
} from '#api/client/index.ts';
import { termsOf } from '#base/wire/files/pin-rule.ts';
import { daemonsText } from '#base/wording/daemon-text.ts';
import { oldVersionsText } from '#base/wording/old-versions-text.ts';
import { rebalanceText } from '#base/wording/rebalance-text.ts';
import { listOf, plural, spanOf } from '#base/words.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { ExitError, exitCodes } from '../exit-code.ts';
import { parseWholeNumber } from '../option-values.ts';
import { withNewestPin } from '../pin-name.ts';
import { askLine } from '../prompt.ts';
import { clean, sizeOf, tableOf } from '../table.ts';
import { shortenMiddle, wrapText } from '../terminal.ts';

/** A little more than the agent waits for a node. */
const patient = { timeoutMs: 660_000 };
const labelsShown = 20;
/** `--json` has the whole label. */
const labelColumnsMax = 48;

interface NodeResult {
  readonly node: string;
  readonly ok: boolean;
  readonly code?: string | undefined;
  readonly detail?: string | undefined;
}

/** Prints a row for each node, and throws if any node has failed. */
function printResults<Result extends NodeResult>(
  { print, exit }: Context,
  answer: { readonly nodes: readonly Result[] },
  textOf: (result: Result) => string,
  footer = '',
): void {
  const rows = answer.nodes.map((one) => [one.node, one.ok ? textOf(one) : one.detail]);
  print(answer, () => tableOf(['NODE', 'RESULT'], rows) + footer);
  if (answer.nodes.some(({ ok }) => !ok)) exit(exitCodes.failure);
}

function usageRow({ bytesStored, bytesFree, fullInMs, ...usage }: NodeUsage) {
  const capacity = (bytesStored ?? 0) + (bytesFree ?? 0);
  return [
    usage.state === 'alive' ? usage.node : `${usage.node} (${usage.state})`,
    String(usage.pins),
    sizeOf(bytesStored),
    sizeOf(bytesFree),
    capacity === 0 ? null : `${Math.round((100 * (bytesStored ?? 0)) / capacity)}%`,
    fullInMs === null ? null : fullInMs === 0 ? 'now' : `in ${spanOf(fullInMs)}`,
    termsOf(usage.tags).join(', '),
  ];
}

/** Witnesses and leechers store nothing, but may run daemons. */
function usageText({ nodes, labels }: Usage, { members, replication }: Status): string {
  const headings = ['NODE', 'PINS', 'STORED', 'FREE', 'FILL', 'FULL', 'TAGS', 'DAEMONS'];
  const rowOf = ({ name, role, daemonStates }: Member) => {
    const usage = nodes.find(({ node }) => node === name);
    const cells = usage ? usageRow(usage) : [`${name} (${role})`, null, null, null, null, null, ''];
    return [...cells, daemonStates && daemonsText(daemonStates)];
  };
  const byName = members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const moving = replication?.rebalance && rebalanceText(replication.rebalance);
  const table =
    tableOf(headings, byName.map(rowOf)) + (moving ? wrapText(`\nRebalancing: ${moving}\n`) : '');
  if (labels.length === 0) return table;
  const rows = labels.map(({ key, value, pins, bytes, bytesWithCopies }) => [
    shortenMiddle(`${key}=${value}`, labelColumnsMax),
    String(pins),
    sizeOf(bytes),
    sizeOf(bytesWithCopies),
  ]);
  return `${table}\n${tableOf(['LABEL', 'PINS', 'SIZE', 'WITH COPIES'], rows)}`;
}

function oldVersionsTable({ oldVersions }: Usage): string {
  const text = oldVersions && oldVersionsText(oldVersions);
  if (!text) return '';
  const rows = oldVersions.names.map(({ name, versions, bytes }) => [
    `@${name}`,
    String(versions),
    sizeOf(bytes),
  ]);
  return `\n${tableOf(['NAME', 'OLD VERSIONS', 'EXTRA SIZE'], rows)}${wrapText(`\n${text}\n`)}`;
}

const agrees = async ({ io }: Context, question: string): Promise<boolean> =>
  /^y(es)?$/i.test((await askLine(io, wrapText(`${question} [y/N] `))) ?? '');

type Collected = CollectedGarbage['nodes'][number];

async function collect(context: Context): Promise<void> {
  const { client, options, io, json } = context;
  const asked = { node: options.node as string | undefined, inUsersKubo: options.yes === true };
  const nodes: Collected[] = [...(await client.collectGarbage(asked, patient)).nodes];
  const left = nodes.filter(({ leftInKubo }) => leftInKubo).map(({ node }) => node);
  const question =
    `The blocks on ${listOf(left)} are in your own kubo. Its garbage collection also deletes ` +
    'whatever else is neither pinned nor in MFS there. Run it?';
  if (left.length > 0 && process.stdin.isTTY && !json && (await agrees(context, question)))
    for (const [i, first] of nodes.entries()) {
      if (!first.leftInKubo) continue;
      const again = await client.collectGarbage({ node: first.node, inUsersKubo: true }, patient);
      nodes[i] = again.nodes[0] ?? first;
    }
  printResults(context, { nodes }, ({ blocks = 0, bytes = 0, leftInKubo, unfinished }) => {
    const what = `${sizeOf(bytes)} in ${plural(blocks, 'block')}`;
    if (unfinished) return `freed ${what}, then gave way to adds and copies; run it again later`;
    return leftInKubo ? `unpinned ${what}, which kubo still keeps` : `freed ${what}`;
  });
  if (nodes.some(({ leftInKubo }) => leftInKubo))
    io.err(wrapText("bellwether: --yes also runs the garbage collection of a user's kubo\n"));
}

async function verifyNode({ client, io, print, exit }: Context, name: string): Promise<void> {
  const erase = io.watched ? '\r\x1b[K' : '';
  const pass = await askUntil(await client.startScrub({ name }), {
    ask: () => client.getScrub({ name }),
    done: ({ running, checked, total }) => {
      if (io.watched)
        io.err(running ? `${erase}${checked} of ${plural(total, 'copy', 'copies')}` : erase);
      return !running;
    },
    limitMs: Number.POSITIVE_INFINITY,
  });
  const found = pass.damaged > 0 ? `${pass.damaged} damaged and queued for repair` : 'none damaged';
  print(pass, () => `${name}: ${plural(pass.checked, 'copy', 'copies')} read, ${found}\n`);
  if (pass.damaged > 0) exit(exitCodes.failure);
}

function damageText({ damage }: VerifiedCopies): string {
  if (damage === undefined) return '';
  const lines = [...damage.paths, ...(damage.isComplete ? [] : ['and perhaps more'])];
  const list = lines.map((line) => `  ${clean(line)}\n`).join('');
  return `\nNo running node has all blocks of:\n${list}${wrapText(`${damage.advice}\n`)}`;
}

async function verify(context: Context): Promise<void> {
  const [cid] = context.args;
  const { node } = context.options;
  if ((cid === undefined) === (node === undefined))
    throw new ExitError('usage', "give a CID, or --node NAME for all of a node's copies");
  if (cid === undefined) return verifyNode(context, String(node));
  const answer = await context.client.verifyPin(
    { cid: await withNewestPin(context, cid) },
    patient,
  );
  if (answer.nodes.length === 0) throw new ExitError('not now', `${cid} has no copy to verify yet`);
  printResults(
    context,
    answer,
    ({ blocks = 0 }) => `whole, ${plural(blocks, 'block')}`,
    damageText(answer),
  );
}

export function addUpkeepCommands(program: Command, pin: Command, act: Act): void {
  pin
    .command('verify')
    .description(
      "read and hash a pin's copies now, or all copies of a node; exits with 1 on damage",
    )
    .argument('[cid]')
    .option('--node <name>', 'all copies of this node; it goes on if this command is ended')
    .action(act(verify));
  pin
    .command('retry')
    .description('try the failed copies of a pin again now, or those of all pins')
    .argument('[cid]')
    .action(
      act(async (context) => {
        const answer = await context.client.retryPins({ cid: context.args[0] });
        printResults(context, answer, ({ copies = 0 }) =>
          copies === 0 ? 'no failed copy' : `tries ${plural(copies, 'copy', 'copies')} again`,
        );
      }),
    );
  pin
    .command('reencode')
    .description('add the malformed large files that doctor lists again, so that kubo reads them')
    .argument('[cid]', "CID or a pin's name (default: all pins)")
    .action(act(async (context) => (await import('../malformed/reencode.ts')).reencode(context)));
  program
    .command('usage')
    .description('show what each node stores and runs, when it will be full, and totals by label')
    .option('--limit <count>', 'at most this many labels and names', parseWholeNumber, labelsShown)
    .action(
      act(async ({ client, options, json, print }) => {
        const usage = await client.getUsage({ limit: options.limit as number });
        const page = json ? null : await client.getStatus();
        print(usage, () => (page === null ? '' : usageText(usage, page) + oldVersionsTable(usage)));
      }),
    );
  program
    .command('gc')
    .description('delete the blocks that no pin needs now, on every node')
    .option('--node <name>', 'only on this node')
    .option('--yes', "do not ask before the garbage collection of a user's kubo")
    .action(act(collect));
}
