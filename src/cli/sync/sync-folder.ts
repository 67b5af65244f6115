/** A sync hashes a listed folder, sends what the name's version lacks, and moves the name. */

import { ClientError, type Name, type NameWritten } from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { plural } from '#base/words.ts';
import { asMissing } from '../client/failure.ts';
import type { Context } from '../command.ts';
import { currentOf, movedText } from '../commands/name.ts';
import { hasCopies, outcomeText, pinOfCid, warnOfTooFewNodes, withCopies } from '../copies.ts';
import { ExitError } from '../exit-code.ts';
import { createProgressBar } from '../progress.ts';
import { isConfirmed } from '../prompt.ts';
import { guardTree, secretQuery } from '../publish-guard.ts';
import { type SiteSettings, siteSettingsOf, warnOfRules } from '../site-options.ts';
import { clean, sizeOf } from '../table.ts';
import { type Comparison, compareWithStored, deltaCar } from './delta.ts';
import { confirmDiscard } from './edit-guard.ts';
import { cacheFileOf, readCache, writeCache } from './file-cache.ts';
import { type Listing, type LocalDag, localDagOf } from './local-dag.ts';

const changesShownMax = 100;

export interface SyncOptions {
  readonly keep?: number;
  readonly public?: true;
  readonly min?: number;
  readonly max?: number;
  readonly index: boolean;
  readonly full?: true;
  readonly allowEmpty?: true;
  readonly watch?: true;
}

const optionsOf = ({ options }: Context): SyncOptions => options as unknown as SyncOptions;

async function confirmEmpty(context: Context, folder: string, name: string): Promise<void> {
  const { allowEmpty, watch } = optionsOf(context);
  if (allowEmpty) return;
  const problem = `${folder} has no files, so @${name} would be empty`;
  if (!watch && (await isConfirmed(context.io, problem))) return;
  throw new ExitError('conflict', `${problem}; it is unchanged. --allow-empty confirms`);
}

async function hashFolder(context: Context, listing: Listing): Promise<LocalDag> {
  const { io } = context;
  const file = await cacheFileOf(listing.folder, io.env);
  const known = await readCache(optionsOf(context).full ? null : file);
  const progress = createProgressBar(io, `reading ${listing.folder}`, null);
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

interface Settings extends SiteSettings {
  readonly keep?: number | undefined;
  readonly public?: true | undefined;
}

interface Target {
  readonly name: string;
  readonly old: Name | null;
  readonly bytes: number;
  readonly settings: Settings;
}

interface Sent extends NameWritten {
  readonly bytesSent: number;
  /** null if the versions were not compared. */
  readonly changes: Comparison['changes'] | null;
}

async function send(context: Context, dag: LocalDag, target: Target): Promise<Sent> {
  const { name, old, bytes, settings } = target;
  const { client, io } = context;
  const { min, max, index, full } = optionsOf(context);
  const expectedVersion = old?.version ?? 0;
  const find = pinOfCid(client, `${dag.root}`);
  const allowed = secretQuery(context, true);
  const isSame = old?.cid === `${dag.root}` && !full;
  const pin = isSame ? await client.getPin({ cid: old.cid }).catch(asMissing) : null;
  // Otherwise the agent checks each block that is left out, and says if no node has it.
  if (pin !== null && !('detail' in pin) && pin.verified) {
    const body = { cid: pin.cid, ...settings };
    const same = await withCopies(context, {
      send: (wait) => client.putName({ name, expectedVersion, ...allowed, ...wait, body }),
      find,
      wait: hasCopies(pin) ? undefined : true,
    });
    return { ...same, verified: same.verified ?? pin.verified, bytesSent: 0, changes: [] };
  }

  let isDiscardConfirmed = false;

  async function upload(comparison: Comparison | null): Promise<Sent> {
    if (old !== null && old.cid !== `${dag.root}` && !isDiscardConfirmed)
      await confirmDiscard(context, old, comparison?.changes ?? null);
    isDiscardConfirmed = true;
    const progress = createProgressBar(io, `sending to @${name}`, null);
    let bytesSent = 0;
    const body = deltaCar(dag, comparison?.stored ?? new Set(), (count) => {
      bytesSent += count;
      progress.add(count);
    });
    let localFailure: Error | null = null;
    body.on('error', (error) => {
      if (error instanceof ExitError) localFailure = error;
    });
    const indexing = index === false ? { index } : {};
    const query = { name, expectedVersion, ...settings, ...allowed, min, max, ...indexing, bytes };
    try {
      const done = await withCopies(context, {
        send: (wait) => client.addNameContent({ ...query, ...wait, body }),
        find,
      });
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
  return compareWithStored(client, old.cid, dag).then(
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

/** Content that another name or pin holds keeps the most copies that any of them asks for. */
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

async function report(
  context: Context,
  { tree }: Listing,
  dag: LocalDag,
  sent: Sent,
): Promise<void> {
  const { files, bytes } = tree;
  await warnIfCopiesStay(context, sent);
  const { min } = optionsOf(context);
  if (min !== undefined) await warnOfTooFewNodes(context, min);
  context.print({ ...sent, files, bytes, filesRead: dag.filesRead }, () => {
    const amount = `${plural(files, 'file')}, ${sizeOf(bytes)}; ${sizeOf(sent.bytesSent)} sent`;
    return `${changesText(sent)}${amount}${outcomeText(sent)}\n${movedText(context, sent)}`;
  });
}

/**
 * Returns a function that syncs a listed folder. Its settings apply once: in a watch, what someone
 * changes later holds, so a name stays private or removed when it is taken down.
 */
export function createSync(context: Context, name: string): (listing: Listing) => Promise<void> {
  const { keep, public: isPublic } = optionsOf(context);
  let settings: Settings = { keep, public: isPublic, ...siteSettingsOf(context) };
  let warned = '';
  let hasExisted = false;
  /** The last attempt. It may have been committed although it failed. */
  let tried: { readonly cid: string; readonly after: number } | null = null;

  return async (listing) => {
    const { folder, tree } = listing;
    // Read the name first, so that a sync which began earlier and ends later gets a conflict.
    const old = await currentOf(context, name);
    if (old === null && hasExisted)
      throw new ExitError('refused', `@${name} was removed, so the watch ends`);
    hasExisted = old !== null;
    if (old !== null && old.cid === tried?.cid && old.version !== tried.after) settings = {};
    if (old?.public) settings = { ...settings, public: undefined };
    const dag = await hashFolder(context, listing);
    await listing.confirm?.();
    if (settings.public || old?.public)
      guardTree(context, folder, tree, (path) => dag.secrets.get(path) ?? null);
    if (tree.files === 0 && old !== null && old.cid !== `${dag.root}`)
      await confirmEmpty(context, folder, name);
    tried = { cid: `${dag.root}`, after: old?.version ?? 0 };
    const target = { name, old, bytes: tree.bytes, settings };
    const sent = await send(context, dag, target).catch(explainFailure);
    settings = {};
    hasExisted = true;
    if (isPublic && !sent.public)
      context.io.err(`bellwether: @${name} was made private meanwhile, and stays so\n`);
    if (`${sent.warnings}` !== warned) warnOfRules(context, sent);
    warned = `${sent.warnings}`;
    await report(context, listing, dag, sent);
  };
}
