/** One sync: hashes a listed folder, sends what the name's version lacks, and moves the name. */
import { createInterface } from 'node:readline/promises';
import { AgentError, errorText } from '../../base/error.ts';
import { plural } from '../../base/words.ts';
import { ClientError, type Name, type NameWritten } from '../../client/index.ts';
import { asMissing } from '../client/failure.ts';
import type { Context } from '../command.ts';
import { movedText } from '../commands/name.ts';
import { ExitError } from '../exit-code.ts';
import { createProgress } from '../progress.ts';
import { clean, sizeOf } from '../table.ts';
import { waitForCopies, waitLimitMs } from '../upload.ts';
import { type Comparison, compare, deltaCar } from './delta.ts';
import { cacheFileOf, readCache, writeCache } from './file-cache.ts';
import { type Listing, type LocalDag, localDagOf } from './local-dag.ts';

const changesShownMax = 100;

export interface SyncOptions {
  readonly keep?: number;
  readonly public?: true;
  readonly domain?: string;
  readonly min?: number;
  readonly max?: number;
  readonly index: boolean;
  readonly full?: true;
  readonly allowEmpty?: true;
  readonly watch?: true;
}

const optionsOf = ({ options }: Context): SyncOptions => options as unknown as SyncOptions;

async function currentOf({ client }: Context, name: string): Promise<Name | null> {
  const found = await client.getName({ name, consistency: 'linearizable' }).catch(asMissing);
  return 'cid' in found ? found : null;
}

async function confirmEmpty(context: Context, folder: string, name: string): Promise<void> {
  const { allowEmpty, watch } = optionsOf(context);
  if (allowEmpty) return;
  const problem = `${folder} has no files, so @${name} would be empty`;
  if (context.io.watched && process.stdin.isTTY && !watch) {
    const lines = createInterface({ input: process.stdin, output: process.stderr });
    const answer = await lines.question(`${clean(problem)}. Go on? [y/N] `).catch(() => '');
    lines.close();
    if (/^y(es)?$/i.test(answer.trim())) return;
  }
  throw new ExitError('conflict', `${problem}; it is unchanged. --allow-empty confirms`);
}

async function hashFolder(context: Context, listing: Listing): Promise<LocalDag> {
  const { io } = context;
  const file = await cacheFileOf(listing.folder, io.env);
  const known = await readCache(optionsOf(context).full ? null : file);
  const progress = createProgress(io, `reading ${listing.folder}`, null);
  const dag = await localDagOf(listing, known, progress.add).finally(progress.end);
  await writeCache(file, dag.cache).catch((thrown: unknown) =>
    io.err(`bellwether: the next sync reads every file again: ${clean(errorText(thrown))}\n`),
  );
  return dag;
}

/** Whether the agent lacks a block. A sync of everything does not need the stored version. */
const isLost = (thrown: unknown): boolean =>
  thrown instanceof ClientError &&
  ['not-found', 'unavailable'].includes(thrown.problem?.code ?? '');

/** Whether the stored version is no tree, or too large a one, to compare with. */
const isIncomparable = (thrown: unknown): boolean =>
  thrown instanceof AgentError && ['bad-request', 'too-large'].includes(thrown.code);

interface Target {
  readonly name: string;
  readonly old: Name | null;
  readonly bytes: number;
}

interface Sent extends NameWritten {
  readonly bytesSent: number;
  /** null if the versions were not compared. */
  readonly changes: Comparison['changes'] | null;
}

async function send(context: Context, dag: LocalDag, { name, old, bytes }: Target): Promise<Sent> {
  const { client, io } = context;
  const { keep, public: isPublic, domain, min, max, index, full } = optionsOf(context);
  const settings = { keep, public: isPublic, domain };
  const expectedVersion = old?.version ?? 0;
  if (old?.cid === `${dag.root}` && !full) {
    const same = await client.putName({
      name,
      expectedVersion,
      body: { cid: old.cid, ...settings },
    });
    return { ...same, bytesSent: 0, changes: [] };
  }

  async function upload(comparison: Comparison | null): Promise<Sent> {
    const progress = createProgress(io, `sending to @${name}`, null);
    let bytesSent = 0;
    const body = deltaCar(dag, comparison?.stored ?? new Set(), (count) => {
      bytesSent += count;
      progress.add(count);
    });
    let localFailure: Error | null = null;
    body.on('error', (error) => {
      if (error instanceof ExitError) localFailure = error;
    });
    const query = { name, expectedVersion, ...settings, min, max, index, bytes };
    try {
      const done = await client.addNameContent({ ...query, body });
      return { ...done, bytesSent, changes: comparison?.changes ?? null };
    } catch (thrown) {
      throw localFailure ?? thrown;
    } finally {
      progress.end();
      body.destroy();
    }
  }

  function uploadAll(why: unknown): Promise<Sent> {
    io.err(`bellwether: sending everything, because ${clean(errorText(why))}\n`);
    return upload(null);
  }

  if (old === null || full) return upload(null);
  return compare(client, old.cid, dag).then(
    (comparison) =>
      upload(comparison).catch((thrown: unknown) =>
        isLost(thrown) ? uploadAll(thrown) : Promise.reject(thrown),
      ),
    (thrown: unknown) =>
      isLost(thrown) || isIncomparable(thrown) ? uploadAll(thrown) : Promise.reject(thrown),
  );
}

function explainFailure(thrown: unknown): never {
  if (!(thrown instanceof ClientError)) throw thrown;
  if (thrown.reason === 'broken') {
    const advice = "sync again when the agent runs, or with another node's --url; that is safe";
    throw new AgentError(thrown.code, `${thrown.message}; ${advice}`, { cause: thrown });
  }
  if (thrown.problem?.currentVersion === undefined) throw thrown;
  const text = `another change came first, so this sync changed nothing: ${thrown.message}`;
  throw new ExitError('conflict', text, { cause: thrown });
}

function changesText({ changes, name }: Sent): string {
  if (changes === null) return '';
  const lines = changes
    .slice(0, changesShownMax)
    .map(({ change, path }) => `${change.padEnd(7)}  /${clean(path)}\n`);
  const more = changes.length - lines.length;
  return (
    lines.join('') + (more > 0 ? `and ${more} more; see 'bellwether name diff ${name}'\n` : '')
  );
}

/** `--min` and `--max` are for a new pin, so content that was pinned already keeps its numbers. */
async function warnIfCopiesStay(context: Context, { cid, name }: Sent): Promise<void> {
  const { min, max } = optionsOf(context);
  if (min === undefined && max === undefined) return;
  const pin = await context.client.getPin({ cid }).catch(() => null);
  if (pin === null || ((min ?? pin.min) === pin.min && (max ?? pin.max) === pin.max)) return;
  context.io.err(
    `bellwether: this version was pinned already, and keeps min ${pin.min} and max ${pin.max}; ` +
      `'bellwether pin add @${name}' changes them\n`,
  );
}

export async function syncFolder(context: Context, listing: Listing, name: string): Promise<void> {
  const { files, bytes } = listing.tree;
  // It is read first, so that a sync which began earlier and ends later is told.
  const old = await currentOf(context, name);
  const dag = await hashFolder(context, listing);
  if (files === 0 && old !== null && old.cid !== `${dag.root}`)
    await confirmEmpty(context, listing.folder, name);
  const sent = await send(context, dag, { name, old, bytes }).catch(explainFailure);
  await warnIfCopiesStay(context, sent);
  const limitMs = waitLimitMs(context.options);
  const pin =
    limitMs > 0
      ? await waitForCopies(context.client, { cid: sent.cid, index: sent.version }, limitMs)
      : null;
  const verified = pin?.verified ?? null;
  context.print({ ...sent, files, bytes, filesRead: dag.filesRead, verified }, () => {
    const copies = verified === null ? '' : `, ${plural(verified, 'copy', 'copies')} verified`;
    return (
      changesText(sent) +
      `${plural(files, 'file')}, ${sizeOf(bytes)}; ${sizeOf(sent.bytesSent)} sent${copies}\n` +
      movedText(sent)
    );
  });
}
