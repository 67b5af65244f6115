/** The leader's round that releases the pins of replaced requests, once a later one is verified. */
import type { Row } from '#base/wire/row.ts';
import { latestRead, localRead, type PinDeps } from '../api.ts';
import { pinNow } from '../listing.ts';
import { createTryCommit, mayRelease, type TryCommit } from '../release-rounds.ts';
import type { RoundEnd } from '../rounds.ts';
import { supersedes } from '../rules.ts';
import { planRequestRelease } from './requests.ts';
import { type Replaced, readRequestRow, replacedRows, requestRows, rowPages } from './rows.ts';

async function settle(deps: PinDeps, row: Row<Replaced>, tryCommit: TryCommit): Promise<void> {
  const { createdMs, cids } = row.value;
  const request = await readRequestRow(deps, requestRows, createdMs, latestRead());
  if (request === null) {
    // A node of release 0.2.0 removed the request, perhaps for one that is not verified yet.
    const releases = await planRequestRelease(deps, cids, { keepPin: true });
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
      ...(await planRequestRelease(deps, [cid], { keepPin: old === null })),
    ]);
    if (committed === null) continue;
    left = others;
    version = committed;
  }
}

export async function releaseReplacedPins(deps: PinDeps): Promise<RoundEnd> {
  if (!deps.leader().acting) return 'repeat';
  const tryCommit = createTryCommit(deps);
  let end: RoundEnd = 'rest';
  for await (const page of rowPages(deps, replacedRows, localRead))
    for (const row of page) {
      if (!(await mayRelease(deps))) return 'repeat';
      await settle(deps, row, tryCommit);
      end = 'repeat';
    }
  return end;
}
