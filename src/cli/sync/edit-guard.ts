/** Stops a sync before it discards what was edited in the name itself. */
import { ClientError, type Name } from '#api/client/index.ts';
import type { Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { isConfirmed } from '../prompt.ts';
import { clean, firstOf } from '../table.ts';

const pathsShownMax = 5;

/** The paths that edits have changed since the last other version; null if that is unknown. */
async function editedPaths({ client }: Context, { name, version }: Name): Promise<string[] | null> {
  const { versions } = await client.getNameHistory({ name });
  const from = versions.find(({ edited }) => !edited)?.version;
  if (from === undefined) return null;
  const diff = await client
    .getNameDiff({ name, from, to: version, limit: 10_000 })
    .catch((thrown) => {
      if (thrown instanceof ClientError && thrown.problem !== null) return null;
      throw thrown;
    });
  return diff === null || diff.truncated ? null : diff.changes.map(({ path }) => path);
}

/** The path and the folders above it. */
const withParents = (path: string): string[] =>
  path.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'));

/** `changes` are those of the sync, or null if they are unknown. */
export async function confirmDiscard(
  context: Context,
  old: Name,
  changes: readonly { readonly path: string; readonly change: string }[] | null,
): Promise<void> {
  const { discardEdits, watch } = context.options;
  if (!old.edited || discardEdits) return;
  const edited = await editedPaths(context, old);
  const own = new Set(edited);
  const above = new Set(edited?.flatMap(withParents));
  const lost = changes?.filter(({ path, change }) =>
    edited === null
      ? change !== 'added'
      : above.has(path) || withParents(path).some((one) => own.has(one)),
  );
  if (lost?.length === 0) return;
  const paths = lost?.map(({ path }) => `/${path}`);
  const which = paths === undefined ? 'them' : `those of ${clean(firstOf(paths, pathsShownMax))}`;
  const problem = `@${old.name} has edits, and this sync would discard ${which}`;
  if (!watch && (await isConfirmed(context.io, problem))) return;
  throw new ExitError(
    watch ? 'refused' : 'conflict',
    `${problem}; it is unchanged. --discard-edits confirms`,
  );
}
