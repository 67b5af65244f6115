/** Checks a name's quota outside the editor: for a new version, and before a large upload. */
import type { CidText } from '#base/brand.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { localRead } from '../pins/api.ts';
import { blockLoader } from '../pins/references.ts';
import type { NameDeps } from './api.ts';
import { checkQuota } from './edit/rules.ts';

type Deps = Pick<NameDeps, 'query' | 'reads'>;

/** The cumulative size that the root declares. A block that is linked twice counts twice. */
async function treeBytesOf(deps: Deps, cid: CidText): Promise<number> {
  const { linkedOf } = await import('#content/ipld/tree-edit/folder-blocks.ts');
  const root = parseCid(cid, 'cid');
  return (await linkedOf(root, blockLoader(deps, root))).size;
}

async function check(
  deps: Deps,
  { name, old, quotaBytes }: { name: string; old: NameRecord | null; quotaBytes: number },
  bytesAfter: (before: number) => Promise<number> | number,
): Promise<void> {
  const { value: partBytes } = await deps.query('uploads.partBytes', { name }, localRead);
  const before = old === null ? 0 : await treeBytesOf(deps, old.versions[0].cid);
  checkQuota(name, { quotaBytes, partBytes }, { before, after: await bytesAfter(before) });
}

/** Throws `too-large` if the name may not move to this CID. */
export async function checkQuotaOfVersion(
  deps: Deps,
  { name, cid, quotaBytes }: { name: string; cid: CidText; quotaBytes: number | null },
  old: NameRecord | null,
): Promise<void> {
  if (quotaBytes === null || old?.versions[0].cid === cid) return;
  await check(deps, { name, old, quotaBytes }, () => treeBytesOf(deps, cid));
}

/** Throws `too-large` if the name has no room for the bytes that `growth` gives. */
export async function checkQuotaForGrowth(
  deps: Deps,
  old: NameRecord,
  growth: () => Promise<number> | number,
): Promise<void> {
  const { quotaBytes = null } = old.settings;
  if (quotaBytes === null) return;
  const quota = { name: old.name, old, quotaBytes };
  await check(deps, quota, async (before) => before + (await growth()));
}
