/** Finds a version in the record of a name, with the errors for what does not exist. */
import type { LogIndex } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { type NameVersion, shownVersions } from './names.ts';

export const noName = (name: string): AgentError =>
  new AgentError('not-found', `no name ${name}; 'bellwether name ls' lists them`);

/** A version that the name still has; by default the newest one with other content than now. */
export function versionOf(
  { name, versions }: { readonly name: string; readonly versions: readonly NameVersion[] },
  version?: LogIndex,
): NameVersion {
  const shown = shownVersions(versions);
  const found = shown.find((one) =>
    version === undefined ? one.cid !== versions[0]?.cid : one.version === version,
  );
  if (found !== undefined) return found;
  const missing = version === undefined ? 'earlier version' : `version ${version}`;
  const advice = `'bellwether name history ${name}' lists those it keeps`;
  throw new AgentError('not-found', `name ${name} has no ${missing}; ${advice}`);
}
