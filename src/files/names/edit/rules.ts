/** The rules that an edit shares with the other moves of a name, as pure functions. */
import type { LogIndex } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Edit } from '#base/wire/files/edit-message.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { passLimitFence } from '#cluster/catalog/index/limit-fences.ts';
import {
  type NameRecord,
  type NameSettings,
  namesMax,
  settingsDefault,
} from '#cluster/catalog/names/names.ts';
import { type Holds, holdForName } from '#cluster/catalog/pins/holds.ts';
import type { PinPut } from '#cluster/catalog/pins/pin-request.ts';

/** Versions pile up while none is verified. A verified one gets past the first limit. */
export const versionsMax = { unverified: 100, verified: 200 };

/** Throws `conflict` unless the name is at `expected`. null accepts any; 0 means no such name. */
export function checkVersion(
  name: string,
  old: NameRecord | null,
  expected: LogIndex | null,
): void {
  const currentVersion = old?.versions[0].version ?? 0;
  if (expected === null || expected === currentVersion) return;
  const state = old === null ? 'does not exist' : `is at version ${currentVersion}`;
  throw new ProblemError('conflict', `name ${name} ${state}`, { currentVersion });
}

export function checkNameCount(names: number): void {
  if (names >= namesMax)
    throw new AgentError('too-large', `the cluster has ${namesMax} names, which is the limit`);
}

/** Goes with the creation of a name. */
export const passNamesFence = (
  fence: { readonly version: LogIndex } | null,
  names: number,
): SimpleCommand[] => passLimitFence('names', fence, namesMax - names);

/** Whether a name with `count` versions may get one more. */
export function checkVersionCount(name: string, count: number, isVerified: boolean): void {
  if (count < (isVerified ? versionsMax.verified : versionsMax.unverified)) return;
  const remedy = isVerified
    ? ''
    : 'Old ones go once the current one is verified; point it to content that has its copies. ';
  const delays = 'The leader releases none while the cluster is paused';
  throw new AgentError('conflict', `name ${name} has ${count} versions. ${remedy}${delays}`);
}

export function checkUnfollowed(name: string, { follow }: NameSettings): void {
  if (follow === null) return;
  const text = `name ${name} follows ${follow.source}; 'bellwether name unfollow' ends that`;
  throw new AgentError('conflict', text);
}

export function checkEdit(
  name: string,
  old: NameRecord | null,
  edit: Pick<Edit, 'expectedVersion' | 'mustStayPrivate' | 'bucket'>,
): void {
  const { expectedVersion, mustStayPrivate, bucket } = edit;
  if (bucket === 'existing' && old === null)
    throw new ProblemError('not-found', `no name ${name}`, { missingName: name });
  checkVersion(name, old, expectedVersion);
  checkUnfollowed(name, old?.settings ?? settingsDefault);
  if (!mustStayPrivate || !old?.settings.public) return;
  throw new AgentError(
    'needs-confirmation',
    `name ${name} is public, so what is copied into it becomes public too. ` +
      "Confirm that with 'bellwether cp --yes', or with ?confirmPublic=true",
  );
}

export interface Quota {
  readonly quotaBytes: number;
  /** The bytes of the name's open uploads. */
  readonly partBytes: number;
}

/** A name that is over its quota may still shrink, or keep its size. */
export function checkQuota(
  name: string,
  { quotaBytes, partBytes }: Quota,
  { before, after }: { readonly before: number; readonly after: number },
): void {
  if (after <= before || after + partBytes <= quotaBytes) return;
  const uploads = partBytes === 0 ? '' : `, and its open uploads have ${partBytes}`;
  throw new ProblemError(
    'too-large',
    `name ${name} has a quota of ${quotaBytes} bytes, but would have ${after}${uploads}; ` +
      `remove files, or raise it with 'bellwether name set ${name} --quota SIZE'`,
    { quotaBytes },
  );
}

/** The commands that keep a version pinned. The given ones create its pin if it has none. */
export function holdCommands(
  name: string,
  holds: Holds,
  [put, ...others]: readonly [PinPut, ...SimpleCommand[]],
): SimpleCommand[] {
  const { cid, pin } = holds;
  if (pin === null) return [...holdForName(holds, put, name), ...others];
  if (isPackPin(pin))
    throw new AgentError('bad-request', `${cid} is a stored search result, which takes no name`);
  if (pin.expiresAtMs !== null)
    throw new AgentError(
      'conflict',
      `the pin ${cid} expires, but a name's versions stay pinned; first run ` +
        `'bellwether pin add ${cid} --expire-in never'`,
    );
  return holdForName(holds, put, name);
}
