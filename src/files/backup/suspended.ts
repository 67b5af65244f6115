/** Lists and resumes what a restore has suspended (cluster/catalog/pins/suspension.ts). */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { shareRows } from '#base/wire/files/share.ts';
import type { RowKind } from '#base/wire/row.ts';
import { tokenRows } from '#base/wire/trust/api-token.ts';
import { markRows } from '#cluster/catalog/pins/public.ts';
import type { Suspended } from '#cluster/catalog/pins/suspension.ts';
import { commit } from '#cluster/replica/commit.ts';
import { changeSettings } from '../names/changes.ts';
import { latestRead, localRead, type PinDeps, plainWrite, type Reading } from '../pins/api.ts';
import { proposerOf } from '../pins/changes.ts';
import { guardStored } from '../publish/secret-guard.ts';

const rowsPerEntry = 100;

const rowKinds: Record<string, RowKind<{ readonly isSuspended?: boolean | undefined }>> = {
  pin: markRows,
  share: shareRows,
  token: tokenRows,
};

export const listSuspended = async (deps: PinDeps, how: Reading): Promise<Suspended[]> =>
  (await deps.query('suspended.list', { wallMs: Date.now() }, how)).value;

/** What was written to the name while it was suspended is checked like any publication. */
const resumeName = (deps: PinDeps, name: string, timeoutMs: Ms): Promise<unknown> =>
  changeSettings(deps, { name, timeoutMs }, async (old, { versions: [{ cid }] }) => {
    const { suspendedCid: base, ...settings } = old;
    if (base === undefined) return old;
    if (settings.follow !== null)
      throw new AgentError('conflict', `name ${name} cannot both be public and follow another`);
    await guardStored(deps, { cid, base }, []);
    return { ...settings, public: true };
  });

async function resumeCommands(deps: PinDeps, { id, kind }: Suspended): Promise<SimpleCommand[]> {
  const rows = rowKinds[kind];
  const at = rows?.at(id.replace(/^\w+:/, ''));
  const row = at && rows?.read((await deps.query('index.get', at, localRead)).value);
  if (!rows || !row) return [];
  const { isSuspended: _, ...value } = row.value;
  return [rows.put(row.id, value, row.version)];
}

/** `ids` null resumes all. One id that is not suspended refuses the whole request. */
export async function resumeSuspended(
  deps: PinDeps,
  ids: readonly string[] | null,
  timeoutMs: Ms,
): Promise<Suspended[]> {
  const all = await listSuspended(deps, latestRead(timeoutMs));
  const known = new Set(all.map(({ id }) => id));
  const unknown = ids?.find((id) => !known.has(id));
  if (unknown !== undefined)
    throw new AgentError('not-found', `${unknown} is not suspended; see 'bellwether suspended'`);
  const wanted = new Set(ids ?? known);
  const chosen = all.filter(({ id }) => wanted.has(id));
  const rows = chosen.filter(({ kind }) => kind !== 'name');
  for (let at = 0; at < rows.length; at += rowsPerEntry)
    await commit(proposerOf(deps, { ...plainWrite, timeoutMs }), async () => {
      const some = rows.slice(at, at + rowsPerEntry).map((one) => resumeCommands(deps, one));
      return { commands: (await Promise.all(some)).flat(), result: () => null };
    });
  for (const { id, kind } of chosen)
    if (kind === 'name') await resumeName(deps, id.slice(1), timeoutMs);
  // This node answers with the resumed rows from now on.
  await listSuspended(deps, latestRead(timeoutMs));
  return chosen;
}
