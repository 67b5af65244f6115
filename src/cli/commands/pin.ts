/** The `pin` commands: set each CID's replication policy and show where its copies are. */

import type { Command } from 'commander';
import type { Client, InputOf, Pin, PinWritten } from '#api/client/index.ts';
import { withoutCode } from '#base/error.ts';
import { networkErrorPrefix, providerIn } from '#base/wire/replication/network-status.ts';
import { unknownCopyText } from '#base/wording/copy-text.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { cidOrName, isNameReference } from '#content/ipld/name-reference.ts';
import { apiPages } from '../client/pages.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import {
  copiesText,
  outcomeText,
  pinOfCid,
  pinSince,
  wantedText,
  warnOfTooFewNodes,
  withCopies,
} from '../copies.ts';
import { durationMsOrNever, keyValue, parseWholeNumber, repeated } from '../option-values.ts';
import { withNewestPin, withPinResolved } from '../pin-name.ts';
import { ruleFieldsOf, withRuleOptions, withWaitOptions } from '../pin-options.ts';
import { withSecretOption } from '../publish-guard.ts';
import { warnIfStale } from '../staleness.ts';
import { ageOf, clean, sizeOf, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { markAsAsked } from './public.ts';
import { addUpkeepCommands } from './upkeep.ts';

const pageSize = 500;
/** How long `pin add` waits for the pin's status. */
const pinnedMsMax = 3000;

const cidHelp = 'CID, @NAME[/path], /ipfs/CID, ipfs://CID or gateway URL';

/** The CID as it was given, if that is another spelling. */
const spellingOf = ({ cid, given }: Pin): string | null => (given === cid ? null : given);

/** The CID as it was written, which the agent keeps for listings, and its path. */
function asGiven(text: string): string {
  if (isNameReference(text)) return text;
  const { cid, spelling, names } = cidReferenceOf(text.trim());
  return [/^\w+$/.test(spelling) ? spelling : cid, ...names].join('/');
}

/** The expiry is sent as a duration, because this machine's clock may be wrong. */
const endIn = (ms: number) => (Number.isFinite(ms) ? { expiresInMs: ms } : { expiresAt: null });

type Flags = { readonly confirmMany?: true; readonly index?: true };

/** The names of the nodes that have a verified copy. */
export function holdersText({ verified, copies }: Pin): string {
  if (verified === null) return '?';
  const holders = copies.filter((copy) => copy.verified);
  return holders.map(({ node }) => node).join(', ');
}

const labelsText = ({ labels }: Pin): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(', ');

/** A plain `add` of the same bytes gives another CID, and so never supplies such a pin. */
const profileHint = ({ given = '' }: Pin): string =>
  given.startsWith('Qm')
    ? 'if you have the files, `bellwether add --profile unixfs-v0-2015 PATH` gives the CID that ' +
      'ipfs add gave them\n'
    : '';

/** One pin with its copies; labels and expiry only if it has them. */
export function pinText(pin: Pin): string {
  const labels = labelsText(pin);
  const head =
    `${pin.cid}  ${clean(pin.name)}\n` +
    (spellingOf(pin) === null ? '' : `given as ${clean(pin.given ?? '')}\n`) +
    `size ${sizeOf(pin.bytes)}, verified copies: ${copiesText(pin)}, version ${pin.version}\n` +
    (pin.public ? 'public\n' : '') +
    (pin.on === undefined ? '' : `only on ${clean(pin.on.join(', '))}\n`) +
    (pin.why === undefined ? '' : `${clean(pin.why)}\n`) +
    (labels === '' ? '' : `labels ${clean(labels)}\n`) +
    (pin.expiresAt === null ? '\n' : `ends ${pin.expiresAt}\n\n`);
  const rows = pin.copies.map(({ node, status, verified, ageMs, cause }) => [
    node,
    (status?.state ?? (cause ? 'unknown' : 'not reported')) +
      (status?.source ? ` (${status.source})` : '') +
      (cause ? ` (it ${clean(unknownCopyText(cause))})` : ''),
    verified === null ? (pin.checking ? 'checking' : '?') : verified ? 'yes' : 'no',
    status ? sizeOf(status.bytesDone) : null,
    ageOf(ageMs),
    withoutCode(status?.lastError ?? ''),
  ]);
  for (const { node, state, bytes } of pin.followerCopies ?? [])
    rows.push([`${node} (follower)`, state, 'not counted', sizeOf(bytes), null, '']);
  const isArriving = pin.copies.some(({ status }) => providerIn(status?.source) !== null);
  const hint = pin.verified === 0 && !isArriving ? profileHint(pin) : '';
  return (
    wrapText(head + hint) +
    tableOf(['NODE', 'STATE', 'VERIFIED', 'DONE', 'REPORTED', 'LAST ERROR'], rows)
  );
}

/** Why a pin has no copy at all, as one of its holders says. */
function failureOf({ verified, copies }: Pin): string | null {
  const error = copies.find(({ status }) => status?.lastError)?.status?.lastError;
  if (verified !== 0 || !error) return null;
  return withoutCode(error.slice(Math.max(0, error.indexOf(networkErrorPrefix))));
}

/** One row per pin; the columns that few pins need appear only if one does. */
export function pinsText(pins: readonly Pin[]): string {
  const columns: [string, (pin: Pin) => string | null][] = [
    ['CID', ({ cid }) => cid],
    ['NAME', ({ name }) => name],
    ['SIZE', ({ bytes }) => sizeOf(bytes)],
    ['COPIES', copiesText],
    ['NODES', holdersText],
  ];
  if (pins.some((pin) => pin.public))
    columns.push(['PUBLIC', (pin) => (pin.public ? 'yes' : 'no')]);
  if (pins.some(({ expiresAt }) => expiresAt !== null))
    columns.push(['ENDS', ({ expiresAt }) => expiresAt]);
  if (pins.some((pin) => labelsText(pin) !== '')) columns.push(['LABELS', labelsText]);
  if (pins.some(spellingOf)) columns.push(['GIVEN AS', spellingOf]);
  if (pins.some(failureOf)) columns.push(['LAST ERROR', failureOf]);
  return tableOf(
    columns.map(([heading]) => heading),
    pins.map((pin) => columns.map(([, cell]) => cell(pin))),
  );
}

/** The pin that was just written; null if this node has not applied it in time. */
async function pinAsWritten(client: Client, written: PinWritten): Promise<Pin | null> {
  const ask = () => pinSince(client, written);
  try {
    const done = (now: unknown) => now !== null;
    const pin = await askUntil(await ask(), { ask, done, limitMs: pinnedMsMax });
    return pin === null || 'detail' in pin ? null : pin;
  } catch {
    return null; // the write itself succeeded
  }
}

/** Notes what the user may not expect: an earlier expiry, or that no member has the content. */
function surprisesText(pin: Pin): string {
  const { expiresAt, verified } = pin;
  const end = `the pin expires at ${expiresAt}; use --expire-in never to keep it\n`;
  const origin =
    'the nodes ask members, their kubos and content.gateways, and with ipfsNetwork.fetch the ' +
    'IPFS network; --wait shows progress';
  const none = `no copy yet (${wantedText(pin)} wanted): ${origin}\n${profileHint(pin)}`;
  return (expiresAt === null ? '' : end) + (verified === 0 ? none : '');
}

/** Yields the pins that match the command's filters, page by page. */
async function* pinPages(context: Context): AsyncGenerator<readonly Pin[]> {
  const { state, name, node, label } = context.options as InputOf<'listPins'>;
  const ages: (number | null)[] = [];
  const query = { limit: pageSize, state, name, node, label };
  for await (const page of apiPages((after) => context.client.listPins({ after, ...query }))) {
    yield page.pins;
    ages.push(page.staleMs);
  }
  warnIfStale(context, ages);
}

async function list(context: Context): Promise<void> {
  const pins: Pin[] = [];
  for await (const page of pinPages(context)) pins.push(...page);
  context.print(pins, () => pinsText(pins));
}

async function exportPins(context: Context): Promise<void> {
  const { pinLineOf } = await import('../pin-lists/entry.ts');
  for await (const page of pinPages(context)) context.io.out(page.map(pinLineOf).join(''));
}

function unpinnedText({ cid, keptFor, keptForShares }: PinWritten): string {
  if (keptFor === undefined && keptForShares !== undefined)
    return `${cid} stays pinned while it is shared; see 'bellwether share ls'\n`;
  if (keptFor === undefined) return `unpinned ${cid}\n`;
  const names = keptFor.map((name) => `@${name}`).join(', ');
  return `${cid} stays pinned until it is no longer a version of ${names}\n`;
}

const withFilters = (command: Command): Command =>
  command
    .option(
      '--state <state>',
      'pinned, under-replicated, or with a copy that is outside-rule, queued, fetching, ' +
        'failed or unavailable',
    )
    .option('--name <text>', 'whose name contains this text, in any case')
    .option('--label <key[=value]>', 'with this label; repeat for each label', repeated)
    .option('--node <name>', 'that this node holds or is to hold');

export function addPinCommands(program: Command, act: Act): void {
  const pin = program.command('pin').description('manage pins and their replication');
  withWaitOptions(withSecretOption(withRuleOptions(pin.command('add'))))
    .description('pin a CID, or change its policy')
    .argument('<cid>', `${cidHelp}, or a pin's name; optionally with a path`)
    .option('--name <name>', 'name of the pin')
    .option('--min <copies>', 'copies that are enough', parseWholeNumber)
    .option('--max <copies>', 'copies to make', parseWholeNumber)
    .option('--index', 'make its content searchable')
    .option('--public', 'let the public gateway serve it')
    .option('--no-public', 'make it private again')
    .option('--label <key=value>', 'replace the labels; repeat for each label', keyValue)
    .option(
      '--expire-in <duration>',
      'expire after this time, such as 30d, or never',
      durationMsOrNever,
    )
    .option('--confirm-many', 'confirm a short expiry after many recent removals')
    .action(
      act(async (context) => {
        const {
          client,
          args: [cid = ''],
          options,
          print,
        } = context;
        const { name, min, max, label: labels, expireIn } = options;
        const end = typeof expireIn === 'number' ? endIn(expireIn) : {};
        const { confirmMany, index } = options as Flags;
        const body = {
          name,
          min,
          max,
          labels,
          ...end,
          ...ruleFieldsOf(options),
        } as InputOf<'putPin'>['body'];
        const given = asGiven(
          await withPinResolved(client, cid, { isEnding: 'expiresInMs' in end }),
        );
        // The mark of an existing pin is a setting, and must not depend on the pin's copies.
        const isMarking =
          options.public !== undefined &&
          (await client.getPin({ cid: given }).catch(() => null)) !== null;
        const done = await withCopies(context, {
          send: (wait) => client.putPin({ cid: given, confirmMany, index, ...wait, body }),
          find: pinOfCid(client, given),
          wait: isMarking ? false : undefined,
        });
        const marked = await markAsAsked(context, done.cid);
        if (typeof min === 'number') await warnOfTooFewNodes(context, min);
        const now = await pinAsWritten(client, done);
        const verified = done.verified ?? now?.verified;
        print({ ...done, expiresAt: now?.expiresAt, verified }, () => {
          const text = `pinned ${done.cid}, version ${done.version}${outcomeText(done)}\n`;
          return wrapText(now === null ? text : text + surprisesText(now)) + marked;
        });
      }),
    );
  pin
    .command('rm')
    .description('unpin CIDs; the nodes then delete their blocks')
    .argument('<cid...>', `${cidHelp}, or a pin's name`)
    .option('--confirm-many', 'confirm, although many pins were removed within the last hour')
    .action(
      act(async ({ client, args, options, print }) => {
        const { confirmMany } = options as Flags;
        // A word that names no pin stops the command before anything is removed.
        const cids = new Set<string>();
        for (const text of args)
          cids.add(cidOrName(await withPinResolved(client, text ?? '', { isEnding: true })));
        for (const cid of cids) {
          const done = await client.deletePin({ cid, confirmMany });
          print(done, () => unpinnedText(done));
        }
      }),
    );
  withFilters(pin.command('ls').description('list pins and their copies')).action(act(list));
  pin
    .command('import')
    .description('pin all CIDs of a list; it is safe to repeat')
    .argument(
      '[file]',
      'CIDs, a CSV table, or a list of kubo, ipfs-cluster, a pinning service or pin export; ' +
        '- for standard input',
    )
    .option('--from-kubo', "take the recursive pins of the kubo on the agent's machine")
    .option(
      '--min <copies>',
      "copies that are enough, in place of the list's factors",
      parseWholeNumber,
    )
    .option('--max <copies>', "copies to make, in place of the list's factors", parseWholeNumber)
    .action(act(async (context) => (await import('../pin-import.ts')).importPins(context)));
  withFilters(
    pin.command('export').description('print the pins as JSON lines that pin import reads'),
  ).action(act(exportPins));
  pin
    .command('status')
    .description('show the copies of one pin, node by node')
    .argument('<cid>', `${cidHelp}, or a pin's name`)
    .action(
      act(async (context) => {
        const { client, args, print } = context;
        const cid = cidOrName(await withNewestPin(context, args[0] ?? ''));
        const report = await client.getPin({ cid });
        warnIfStale(context, [report.staleMs]);
        print(report, () => pinText(report));
      }),
    );
  addUpkeepCommands(program, pin, act);
}
