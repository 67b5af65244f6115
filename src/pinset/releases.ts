/**
 * The leader's rounds that release the old versions of names and the pins that requests have
 * replaced, once what came after them is verified. They keep no state, so a restart or a new leader
 * goes on from the rows. A change that is refused is tried again in the next round.
 */
import type { LogIndex } from '../base/brand.ts';
import { asAgentError } from '../base/error.ts';
import type { SimpleCommand } from '../wire/command.ts';
import type { Row } from '../wire/row.ts';
import { latestRead, localRead, type PinsetDeps, plainWrite } from './api.ts';
import { planTrim } from './names/changes.ts';
import { versionsNeeded } from './names/rules.ts';
import { proposerOf } from './pins/changes.ts';
import { pinNow } from './pins/listing.ts';
import { supersedes } from './pins/rules.ts';
import { planRelease } from './requests/requests.ts';
import { type Replaced, readRow, replacedRows, requestRows, rowPages } from './requests/rows.ts';

/** Resolves with the entry's index, or null if it was refused. */
type TryCommit = (commands: SimpleCommand[]) => Promise<LogIndex | null>;

/** For one round. Once the guard has refused a removal, no further one is proposed. */
export function createTryCommit(deps: PinsetDeps): TryCommit {
  let isGuarded = false;
  return async (commands) => {
    if (isGuarded && commands.some(({ type }) => type === 'pin.rm')) return null;
    try {
      const result = await proposerOf(deps, plainWrite)({ type: 'batch', commands }, 1);
      return result.ok ? result.index : null;
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'needs-confirmation') throw thrown;
      isGuarded = true;
      return null;
    }
  };
}

export const mayRelease = async (deps: PinsetDeps): Promise<boolean> =>
  deps.leader().acting && (await deps.operations.paused()) === null;

export async function releaseOldVersions(deps: PinsetDeps): Promise<void> {
  if (!deps.leader().acting) return;
  for (const name of (await deps.query('names.withSurplus', {}, localRead)).value) {
    if (!(await mayRelease(deps))) return;
    const { value: record } = await deps.query('names.get', { name }, localRead);
    if (record === null) continue;
    const { versions, settings } = record;
    const current = await pinNow(deps, versions[0].cid);
    if (!supersedes(current)) continue;
    const surplus = versions.slice(settings.keep).map(({ cid }) => pinNow(deps, cid));
    const kept = versionsNeeded(settings.keep, current, await Promise.all(surplus));
    if (kept >= versions.length) continue;
    // A name with few versions to release may pass the guard after one with many was refused.
    await createTryCommit(deps)(await planTrim(deps, record, { kept, confirmMany: false }));
  }
}

async function settle(deps: PinsetDeps, row: Row<Replaced>, tryCommit: TryCommit): Promise<void> {
  const { createdMs, cids } = row.value;
  const request = await readRow(deps, requestRows, createdMs, latestRead());
  if (request === null) {
    // A node of release 0.2.0 removed the request, perhaps for one that is not verified yet.
    const releases = await planRelease(deps, cids, { keepPin: true });
    await tryCommit([replacedRows.remove(row.id, row.version), ...releases]);
    return;
  }
  const pins = await Promise.all([...cids, request.value.cid].map((cid) => pinNow(deps, cid)));
  let left = cids;
  let { version } = row;
  for (const [at, cid] of cids.entries()) {
    const old = pins[at] ?? null;
    if (old !== null && !pins.slice(at + 1).some((pin) => supersedes(pin, old))) continue;
    const others = left.filter((one) => one !== cid);
    const committed = await tryCommit([
      others.length === 0
        ? replacedRows.remove(row.id, version)
        : replacedRows.put(row.id, { createdMs, cids: others }, version),
      ...(await planRelease(deps, [cid], { keepPin: old === null })),
    ]);
    if (committed === null) continue;
    left = others;
    version = committed;
  }
}

export async function releaseReplacedPins(deps: PinsetDeps): Promise<void> {
  if (!deps.leader().acting) return;
  const tryCommit = createTryCommit(deps);
  for await (const page of rowPages(deps, replacedRows, localRead))
    for (const row of page) {
      if (!(await mayRelease(deps))) return;
      await settle(deps, row, tryCommit);
    }
}
