/** The `pin` commands: set each CID's replication policy and show where its copies are. */
import type { Command } from 'commander';
import { cidOf } from '../../http/cid-reference.ts';
import type { PinReport } from '../../replication/pin-reports.ts';
import type { Client } from '../client/client.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { durationMsOrNever, keyValue, wholeNumber } from '../option-values.ts';
import { ageOf, asOf, clean, sizeOf, tableOf } from '../table.ts';
import { pinSince } from '../upload.ts';

interface Written {
  readonly cid: string;
  readonly version: number | null;
  readonly index: number;
}

const pageSize = 500;
/** A replica older than this causes a warning; the node may have been cut off for days. */
const staleMsMax = 5000;
/** How long `pin add` waits for the pin's status. */
const pinnedMsMax = 3000;

const cidHelp = 'CID, /ipfs/CID, ipfs://CID or gateway URL';

const pinPath = (cid: string | undefined): string => `/v1/pins/${cidOf(cid ?? '')}`;

/** The expiry is sent as a duration, because this machine's clock may be wrong. */
const endIn = (ms: number) => (Number.isFinite(ms) ? { expiresInMs: ms } : { expiresAt: null });

const confirmation = ({ confirmMany }: Readonly<Record<string, unknown>>) => ({
  confirmMany: confirmMany === true ? 'true' : undefined,
});

/** `3 of 2-3`: verified copies, and how many are wanted; `?` while no leader knows. */
export const copiesText = ({ verified, checking, min, max }: PinReport): string =>
  `${verified ?? '?'} of ${min === max ? min : `${min}-${max}`}` +
  (verified === null && checking ? ', checking' : '');

/** Who has a verified copy. */
export function holdersText({ verified, copies }: PinReport): string {
  if (verified === null) return '?';
  const holders = copies.filter((copy) => copy.verified);
  return holders.map(({ node }) => node).join(', ');
}

const labelsText = ({ labels }: PinReport): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(', ');

/** One pin with its copies; labels and expiry only if it has them. */
export function pinText(pin: PinReport): string {
  const labels = labelsText(pin);
  const head =
    `${pin.cid}  ${clean(pin.name)}\n` +
    `size ${sizeOf(pin.bytes)}, copies verified ${copiesText(pin)}, version ${pin.version}\n` +
    (labels === '' ? '' : `labels ${clean(labels)}\n`) +
    (pin.expiresAt === null ? '\n' : `ends ${pin.expiresAt}\n\n`);
  const rows = pin.copies.map(({ node, status, verified, ageMs }) => [
    node,
    status?.state ?? 'not reported',
    verified === null ? (pin.checking ? 'checking' : '?') : verified ? 'yes' : 'no',
    status ? sizeOf(status.bytesDone) : null,
    ageOf(ageMs),
    status?.lastError ?? '',
  ]);
  return head + tableOf(['NODE', 'STATE', 'VERIFIED', 'DONE', 'REPORTED', 'LAST ERROR'], rows);
}

/** One row per pin; the label and expiry columns appear only when needed. */
export function pinsText(pins: readonly PinReport[]): string {
  const columns: [string, (pin: PinReport) => string | null][] = [
    ['CID', ({ cid }) => cid],
    ['NAME', ({ name }) => name],
    ['SIZE', ({ bytes }) => sizeOf(bytes)],
    ['COPIES', copiesText],
    ['NODES', holdersText],
  ];
  if (pins.some(({ expiresAt }) => expiresAt !== null))
    columns.push(['ENDS', ({ expiresAt }) => expiresAt]);
  if (pins.some((pin) => labelsText(pin) !== '')) columns.push(['LABELS', labelsText]);
  return tableOf(
    columns.map(([heading]) => heading),
    pins.map((pin) => columns.map(([, cell]) => cell(pin))),
  );
}

/** The pin that was just written; null if this node has not applied it in time. */
async function pinAsWritten(client: Client, written: Written): Promise<PinReport | null> {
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
function surprisesText(pin: PinReport): string {
  const { expiresAt, verified } = pin;
  const end = `the pin expires at ${expiresAt}; use --expire-in never to keep it\n`;
  const origin = 'members copy from each other, not from public IPFS';
  const none = `${copiesText(pin)} copies yet: ${origin}\n`;
  return (expiresAt === null ? '' : end) + (verified === 0 ? none : '');
}

/** Warns when the answering node's replica may lack recent changes. */
function warnIfStale({ io }: Context, ages: readonly (number | null)[]): void {
  const oldestMs = Math.max(...ages.map((ms) => ms ?? Number.POSITIVE_INFINITY));
  if (oldestMs <= staleMsMax) return;
  const age = asOf(Number.isFinite(oldestMs) ? oldestMs : null);
  io.err(`bellwether: this node's copy, ${age}; newer changes may be missing\n`);
}

interface Page {
  readonly pins: readonly PinReport[];
  readonly next: string | null;
  readonly staleMs: number | null;
}

async function list(context: Context): Promise<void> {
  const { client, print } = context;
  const pins: PinReport[] = [];
  const ages: (number | null)[] = [];
  for (let after: string | undefined, more = true; more; ) {
    const page: Page = await client.call('GET', '/v1/pins', { query: { after, limit: pageSize } });
    pins.push(...page.pins);
    ages.push(page.staleMs);
    more = page.next !== null;
    after = page.next ?? undefined;
  }
  warnIfStale(context, ages);
  print(pins, () => pinsText(pins));
}

export function addPinCommands(program: Command, act: Act): void {
  const pin = program.command('pin').description('manage pins and their replication');
  pin
    .command('add')
    .description('pin a CID, or change its policy')
    .argument('<cid>', cidHelp)
    .option('--name <name>', 'name of the pin')
    .option('--min <copies>', 'repair below this many', wholeNumber)
    .option('--max <copies>', 'trim above this many', wholeNumber)
    .option('--label <key=value>', 'replace the labels; repeat for each label', keyValue)
    .option(
      '--expire-in <duration>',
      'expire after this time, such as 30d, or never',
      durationMsOrNever,
    )
    .option('--confirm-many', 'confirm a short expiry after many recent removals')
    .action(
      act(async ({ client, args: [cid], options, print }) => {
        const { name, min, max, label: labels, expireIn } = options;
        const end = typeof expireIn === 'number' ? endIn(expireIn) : {};
        const done = await client.write<Written>('PUT', pinPath(cid), {
          query: confirmation(options),
          json: { name, min, max, labels, ...end },
        });
        const now = await pinAsWritten(client, done);
        print({ ...done, expiresAt: now?.expiresAt, verified: now?.verified }, () => {
          const text = `pinned ${done.cid}, version ${done.version}\n`;
          return now === null ? text : text + surprisesText(now);
        });
      }),
    );
  pin
    .command('rm')
    .description('unpin a CID; the nodes then delete its blocks')
    .argument('<cid>', cidHelp)
    .option('--confirm-many', 'confirm, although many pins were removed within the last hour')
    .action(
      act(async ({ client, args: [cid], options, print }) => {
        const query = confirmation(options);
        const done = await client.write<Written>('DELETE', pinPath(cid), { query });
        print(done, () => `unpinned ${done.cid}\n`);
      }),
    );
  pin.command('ls').description('list pins and their copies').action(act(list));
  pin
    .command('status')
    .description('show the copies of one pin, node by node')
    .argument('<cid>', cidHelp)
    .action(
      act(async (context) => {
        const { client, args, print } = context;
        const path = pinPath(args[0]);
        const report = await client.call<PinReport & Pick<Page, 'staleMs'>>('GET', path);
        warnIfStale(context, [report.staleMs]);
        print(report, () => pinText(report));
      }),
    );
}
