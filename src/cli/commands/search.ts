/** The `search` command, and the `index` commands about indexing. */

import { type Command, Option } from 'commander';
import type {
  FileHit,
  FileHits,
  IndexingProblem,
  IndexingReport,
  InputOf,
} from '#api/client/index.ts';
import { searchModes } from '#base/wire/enums.ts';
import { plural } from '#base/words.ts';
import { apiPages } from '../client/pages.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { exitCodes } from '../exit-code.ts';
import { parseWholeNumber, repeated } from '../option-values.ts';
import { withNewestPin } from '../pin-name.ts';
import { createStatusLine } from '../progress.ts';
import { clean, filledTables, sizeOf } from '../table.ts';
import { labelled, wrapText } from '../terminal.ts';

const waitMsMax = 3_600_000;

const placeOf = ({ cid, path }: Pick<FileHit, 'cid' | 'path'>): string =>
  path === '' ? cid : `${cid}/${path}`;

export function hitsText(hits: readonly FileHit[]): string {
  const lines = hits.map((hit, at) => {
    const type = hit.mediaType === null ? '' : `  (${hit.mediaType})`;
    const home = hit.inName === undefined ? hit.path && hit.pinName : `@${hit.inName}`;
    const pin = home === '' ? '' : `  in ${home}`;
    const title = `${at + 1}. ${hit.name || '(no name)'}${type}${pin}`;
    // Joiners are ordinary in Persian, Hindi and emoji, and would be printed as question marks.
    const snippet = hit.snippet.replace(/\p{Join_Control}/gu, '');
    const below = snippet === '' ? '' : labelled('   ', 3, clean(snippet));
    // The CID and path stay on one line, so that they can be copied.
    return `${labelled('', 0, clean(title))}   ${clean(placeOf(hit))}\n${below}`;
  });
  return lines.join('\n') || 'no hits\n';
}

/** Repeats a search until its answer is complete, or for an hour. */
async function completed(
  { client, io }: Context,
  first: FileHits,
  ask: () => Promise<FileHits>,
): Promise<FileHits> {
  const line = createStatusLine(io);
  async function askAgain(): Promise<FileHits> {
    const { pending, waiting, retrying } = await client.getIndexing({ limit: 1 });
    const obstacle = waiting ?? retrying[0]?.error;
    const step = `waiting for the index${obstacle ? ` (${obstacle})` : ''}`;
    line.show(step, `${plural(pending, 'pin')} to go`);
    return ask();
  }
  const done = ({ incomplete }: FileHits): boolean => incomplete !== true;
  return askUntil(first, { ask: askAgain, done, limitMs: waitMsMax }).finally(line.end);
}

async function search(context: Context): Promise<void> {
  const { client, io, args, options, print, exit } = context;
  const filters = options as Partial<InputOf<'searchFiles'>>;
  const { mode, limit, mediaType, label, allVersions } = filters;
  const consistency = options.linearizable === true ? 'linearizable' : undefined;
  const q = args.join(' ');
  const operators = options.operators === true || undefined;
  const query: InputOf<'searchFiles'> = {
    q,
    operators,
    mode,
    limit,
    mediaType,
    label,
    in: filters.in && (await withNewestPin({ client, io }, filters.in)),
    allVersions,
    consistency,
  };
  const ask = () => client.searchFiles(query);
  const waits = options.wait === true;
  const first = await ask();
  const answer = waits ? await completed(context, first, ask) : first;
  const advice = answer.incomplete && !waits ? '. With --wait, search waits for the index' : '';
  if (answer.notice !== null) io.err(wrapText(`bellwether: ${clean(answer.notice)}${advice}\n`));
  print(answer, () => hitsText(answer.hits));
  if (answer.incomplete && waits) exit(exitCodes['not now']);
}

const namedPlaceOf = ({ cid, inName, path }: Omit<IndexingProblem, 'error'>): string =>
  placeOf({ cid: inName === undefined ? cid : `@${inName}`, path });

export function indexingText(
  { embedder, totals, ...report }: IndexingReport,
  limit: number,
): string {
  // The counts include earlier versions. The lists do not, so a whole list counts instead.
  const countOf = (all: number, listed?: readonly unknown[]): number =>
    listed !== undefined && listed.length < limit ? Math.min(all, listed.length) : all;
  const failed = countOf(report.failed, report.failures);
  const withoutText = countOf(report.withoutText, report.filesWithoutText);
  const partlyRead = countOf(report.partlyRead, report.filesPartlyRead);
  const model = [embedder.name, embedder.state, embedder.detail].filter(Boolean).join(', ');
  const files = totals?.files ?? report.indexed;
  const all = files < report.indexed ? ` (${report.indexed} with earlier versions)` : '';
  const lines = [
    `${plural(files, 'file')} indexed${all}, ${failed} failed, ` +
      `${plural(report.pending, 'pin')} pending`,
    ...(withoutText > 0 ? [`${withoutText} of the indexed files gave no text`] : []),
    ...(partlyRead > 0 ? [`${partlyRead} of the indexed files were partly read`] : []),
    ...(report.waiting ? [`waiting: ${clean(report.waiting)}`] : []),
    `embedder: ${clean(model)}`,
  ];
  if (totals !== null)
    lines.push(
      `graph: ${plural(totals.graph.nodes, 'node')}, ${plural(totals.graph.edges, 'edge')}`,
      `rows with an unusable vector: ${totals.unusable.count}`,
      `search index on this node: ${sizeOf(totals.bytes)}`,
      ...(totals.notice ? [clean(totals.notice)] : []),
    );
  const problems = (list: readonly IndexingProblem[]) =>
    list.map((one) => [namedPlaceOf(one), one.error]);
  const filled = filledTables(
    [
      ['COLLECTION', 'DIMENSIONS', 'VECTORS'],
      totals?.collections.map(({ name, dimensions, vectors }) => [name, dimensions, vectors]) ?? [],
    ],
    [['FAILED', 'WHY'], problems(report.failures)],
    [['TO BE RETRIED', 'WHY'], problems(report.retrying)],
    [
      ['WITHOUT TEXT', 'WHY'],
      report.filesWithoutText.map((one) => [namedPlaceOf(one), one.reason]),
    ],
    [['PARTLY READ', 'WHY'], report.filesPartlyRead.map((one) => [namedPlaceOf(one), one.reason])],
    [['UNUSABLE VECTOR', 'WHY'], totals?.unusable.rows.map(({ key, error }) => [key, error]) ?? []],
  );
  return [`${lines.join('\n')}\n`, ...filled].join('\n');
}

async function rebuild({ client, args: [cid], print }: Context): Promise<void> {
  let queued = 0;
  const pages = apiPages((after) => client.rebuildIndexing({ body: { cid, after } }));
  for await (const page of pages) queued += page.queued;
  print(
    { queued },
    () => `${plural(queued, 'pin')} queued; 'bellwether index status' shows the progress\n`,
  );
}

export function addSearchCommand(program: Command, act: Act): void {
  program
    .command('search')
    .description('find files by their words and their meaning')
    .argument('<words...>')
    .addOption(new Option('--mode <mode>', 'how to match (default: hybrid)').choices(searchModes))
    .option('--limit <count>', 'maximum number of hits, up to 200 (default: 10)', parseWholeNumber)
    .option('--media-type <type>', "only this type, such as application/pdf or 'text/*'")
    .option('--label <key=value>', 'only pins with this label; repeat for each', repeated)
    .option('--in <cid>', "only files below this CID, @NAME or pin's name, optionally with a path")
    .option('--all-versions', 'also search the earlier versions of names')
    .option('--operators', 'filter by "a phrase", -word and prefix*; quote the whole query')
    .option('--wait', 'first wait until stored files are indexed and embedded, for at most 1h')
    .option('--linearizable', 'confirm with the leader that all acknowledged writes are visible')
    .action(act(search));
}

export function addIndexingCommands(index: Command, act: Act): void {
  index
    .command('status')
    .description('show the progress of indexing, and what failed and why')
    .option('--limit <count>', 'maximum number of failures, up to 1000', parseWholeNumber, 100)
    .action(
      act(async ({ client, options, print }) => {
        const report = await client.getIndexing({ limit: options.limit as number });
        print(report, () => indexingText(report, options.limit as number));
      }),
    );
  index
    .command('rebuild')
    .description('index one pin anew, or all pins, including those that were never indexed')
    .argument('[cid]', 'CID or @NAME')
    .action(act(rebuild));
}
