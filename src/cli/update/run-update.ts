/** One run of `bellwether update`: look at the source, install, wait for the turn, restart. */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ClientError } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import { hideUrlSecrets } from '#base/secrets.ts';
import { shortId, updateFolder } from '#base/system/release.ts';
import { isOlder } from '#base/version-order.ts';
import type { UpdateConfig } from '#cluster/config/update-schema.ts';
import { takeLock } from '#cluster/datadir/data-folder.ts';
import type { UpdateStatus } from '#fleet/operations/update/api.ts';
import {
  type Release,
  readState,
  releaseText,
  updateDetailCharactersMax,
  writeStaged,
} from '#fleet/operations/update/state.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';
import { wrapForTerminal } from '../terminal.ts';
import { install, pruneReleases } from './install.ts';
import { dataFolderOf } from './launcher.ts';
import { clearRejection, reportFailure, updateStatus } from './local-agent.ts';
import {
  awaitOutcome,
  awaitTurn,
  reasonsAgainst,
  reasonsText,
  refuseIfLasting,
} from './restart.ts';
import { updateSettings } from './settings.ts';
import { type Offer, offerOf } from './source.ts';

export interface UpdateOptions {
  readonly data?: string;
  readonly config?: string;
  readonly check?: boolean;
  readonly dryRun?: boolean;
  readonly retry?: boolean;
  readonly force?: boolean;
  readonly wait?: number;
}

interface Report {
  readonly result: 'up-to-date' | 'available' | 'skipped' | 'would-update' | 'updated';
  /** The offered release's version; null unless it was fetched or runs. */
  readonly version: string | null;
  readonly detail: string;
}

interface Run {
  readonly data: string;
  readonly options: UpdateOptions;
  readonly settings: UpdateConfig;
  readonly running: UpdateStatus;
  readonly offer: Offer;
  readonly say: (text: string) => void;
}

const waitMsDefault = 3_600_000;

async function ownFolder({ data, config }: UpdateOptions, env: Io['env']): Promise<string> {
  const words = [...(data ? [`--data=${data}`] : []), ...(config ? [`--config=${config}`] : [])];
  const folder = await dataFolderOf(words, env);
  if (folder === null)
    throw new ExitError('usage', `${config ?? 'the home folder'} can't be read; pass --data`);
  const owner = statSync(folder, { throwIfNoEntry: false })?.uid;
  if (owner !== undefined && owner !== process.geteuid?.())
    throw new ExitError('refused', `${folder} belongs to user ${owner}; run update as that user`);
  return folder;
}

async function runningIn(data: string): Promise<UpdateStatus> {
  if (!existsSync(join(data, 'http.url')))
    throw new ExitError(
      'no agent',
      `no agent with automatic updates has run in ${data}; start or restart it, or pass --data`,
    );
  const running = await updateStatus(data).catch((cause: unknown) => {
    if (!(cause instanceof ClientError) || cause.reason !== 'unreachable') throw cause;
    const text = `the agent of ${data} does not answer; only a running agent can try a release`;
    throw new ExitError('no agent', text, { cause });
  });
  if (running !== null) return running;
  throw new ExitError('not built', 'the running agent has no automatic updates; restart it once');
}

/** Records a failure of the source or the disk as an event. A URL's login and query stay out. */
async function reporting<T>(data: string, onlyLooks: boolean, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (thrown) {
    const detail = hideUrlSecrets(errorText(thrown));
    // The command's own message matters more than a lost event.
    if (!onlyLooks)
      await reportFailure(data, detail.slice(0, updateDetailCharactersMax)).catch(() => null);
    throw new ExitError('failure', `${detail}. The running version is unchanged`);
  }
}

function lock(data: string): { close(): void } {
  mkdirSync(updateFolder(data), { recursive: true, mode: 0o700 });
  try {
    return takeLock(updateFolder(data));
  } catch (cause) {
    if ((cause as { code?: unknown }).code !== 'already-running') throw cause;
    throw new ExitError('not now', `another update of ${data} is running`);
  }
}

function pruneBeside({ data, offer, running }: Run): Promise<void> {
  const { current, previous, attempt } = readState(data) ?? {};
  const needed = [current?.id, previous?.id, attempt?.release.id, running.release ?? undefined];
  return pruneReleases(data, [offer.id, ...needed]);
}

const skipped = (version: string | null, why: string): Report => ({
  result: 'skipped',
  version,
  detail: `${why}; --force installs it anyway`,
});

async function apply(run: Run): Promise<Report> {
  const { data, options, settings, running, offer, say } = run;
  const { dryRun = false, force = false } = options;
  const request = { release: offer.id, dryRun, force, allowDowntime: settings.allowDowntime };
  if (options.retry) await clearRejection(data, offer.id);
  const reasons = await reasonsAgainst(data, { ...request, dryRun: true });
  refuseIfLasting(reasons);
  say(`fetching release ${shortId(offer.id)}`);
  const installing = pruneBeside(run).then(() => install(data, offer, dryRun));
  const release: Release = await reporting(data, dryRun, installing);
  const { version } = release;
  const named = releaseText(release);
  const byHand =
    running.release === null ? running.version : (readState(data)?.installed.version ?? '');
  if (!force && isOlder(version, byHand))
    return skipped(version, `${named} is older than ${byHand}, which was installed by hand`);
  if (dryRun) {
    const when = reasons.length === 0 ? 'now' : `after waiting: ${reasonsText(reasons)}`;
    const detail = `would update from ${running.version} to ${named} ${when}`;
    return { result: 'would-update', version, detail };
  }
  const { readyMs, settleMs } = settings;
  const staged = { run: randomUUID(), release: { ...release }, readyMs, settleMs };
  await reporting(data, false, writeStaged(data, staged));
  await awaitTurn(data, staged, { request, waitMs: options.wait ?? waitMsDefault, say });
  say(`restarting the agent with ${named}`);
  const { result, detail } = await awaitOutcome(data, staged);
  if (result === 'updated')
    return { result, version, detail: `updated from ${running.version} to ${named}` };
  const what = result === 'failed' ? 'was not installed' : 'was rolled back and rejected';
  const text = `${named} ${what}: ${detail}. Version ${running.version} runs again`;
  throw new ExitError(result === 'failed' ? 'failure' : 'conflict', text);
}

async function decide(run: Run): Promise<Report> {
  const { data, options, running, offer } = run;
  const { version } = running;
  const id = shortId(offer.id);
  if (running.release === offer.id)
    return { result: 'up-to-date', version, detail: `up to date: ${version} (${id})` };
  if (!options.force && readState(data)?.superseded === offer.id)
    return skipped(null, `release ${id} was replaced by an installation by hand`);
  if (options.check) {
    const request = { release: offer.id, dryRun: true, force: true, allowDowntime: true };
    refuseIfLasting(await reasonsAgainst(data, request));
    const detail = `release ${id} is available; this node runs ${version}`;
    return { result: 'available', version: null, detail };
  }
  const held = lock(data);
  return apply(run).finally(() => held.close());
}

export async function runUpdate(options: UpdateOptions, io: Io) {
  if (io.env.BELLWETHER_IMAGE)
    throw new ExitError('usage', 'a container is not updated in place: replace its image');
  const data = await ownFolder(options, io.env);
  const settings = updateSettings(data, options.config ?? null, io.env);
  if (settings.source === undefined)
    throw new ExitError(
      'usage',
      'update.source is not set, and there is no default. Set {git: URL, ref: REF} or ' +
        "{file: URL_OR_PATH, sha256: HEX} in the agent's configuration file; see docs/upgrade.md",
    );
  const running = await runningIn(data);
  // Git and npm must not depend on the caller's folder, which this user may not even read.
  process.chdir(data);
  const onlyLooks = options.check === true || options.dryRun === true;
  const offer = await reporting(data, onlyLooks, offerOf(settings.source));
  const say = (text: string): void => io.err(wrapForTerminal(`${clean(text)}\n`));
  const report = await decide({ data, options, settings, running, offer, say });
  const from = { version: running.version, release: running.release };
  return { value: { ...report, release: offer.id, from }, text: `${clean(report.detail)}\n` };
}
