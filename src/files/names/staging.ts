/**
 * Gets a new version its copies before the name moves to it. Meanwhile the content has a temporary
 * pin, which the move takes over. If the name does not move, that pin expires after a day.
 */
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { pinKindOf, temporaryName } from '#base/wire/files/pin-kind.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { type Holds, holdTemporary, raiseForName } from '#cluster/catalog/pins/holds.ts';
import { type PinPut, replacing } from '#cluster/catalog/pins/pin-request.ts';
import { CopiesTimeout } from '#replication/copy-waits.ts';
import { temporaryMs } from '../pins/adds.ts';
import { type CatalogWriter, localRead } from '../pins/api.ts';
import { holdsOf } from '../pins/changes.ts';
import type { Awaited } from '../pins/holder-wait.ts';
import { holdCommands } from './edit/rules.ts';

/** The first command makes the version's pin, and carries its policy. */
export type PinCommands = readonly [PinPut, ...SimpleCommand[]];

export interface Staging {
  readonly commands: readonly SimpleCommand[];
  readonly awaited: Awaited;
}

const isTemporary = ({ pin }: Holds): boolean => pin !== null && pinKindOf(pin) === 'upload';

const isNoAllocation = ({ type }: SimpleCommand): boolean => type !== 'allocation.set';

/** Replaces every field of an existing pin. */
const inFull = (put: PinPut): PinPut => ({ ...put, on: put.on ?? [], keeps: [] });

export async function planStaging(
  deps: CatalogWriter,
  { name, old }: { readonly name: string; readonly old: NameRecord | null },
  [put, ...others]: PinCommands,
): Promise<Staging> {
  const holds = await holdsOf(deps, put.cid, localRead);
  const { cid, pin } = holds;
  if (pin !== null && !isTemporary(holds)) {
    const awaited = { cid, min: put.min, on: pin.on?.length ? pin.on : put.on };
    return { commands: raiseForName(holds, put, name), awaited };
  }
  const temporary: PinPut = {
    ...(pin === null ? put : inFull(put)),
    name: temporaryName,
    expiresAtMs: Math.max(Date.now(), deps.reachedWallMs()) + temporaryMs,
    expectedVersion: pin?.version ?? 0,
  };
  const succeeding = old === null ? temporary : replacing(temporary, old.versions[0].cid);
  return {
    commands: [succeeding, ...(pin === null ? others : others.filter(isNoAllocation))],
    awaited: { cid, min: put.min, on: put.on },
  };
}

/** The commands that keep a version pinned. `isStaged`: its copies have just been counted. */
export function holdVersion(
  name: string,
  holds: Holds,
  pinCommands: PinCommands,
  isStaged: boolean,
): SimpleCommand[] {
  const [put, ...others] = pinCommands;
  if (isTemporary(holds))
    return [...holdTemporary(holds, inFull(put), name), ...others.filter(isNoAllocation)];
  if (isStaged && holds.pin === null)
    throw new AgentError('unavailable', `${put.cid} was unpinned before @${name} could move to it`);
  return holdCommands(name, holds, pinCommands);
}

/** Adds to a failed wait that the name has stayed where it was. */
export const asUnmoved =
  (name: string) =>
  (thrown: unknown): never => {
    if (!(thrown instanceof CopiesTimeout)) throw thrown;
    throw new ProblemError('timeout', `@${name} has not moved: ${thrown.message}`, thrown.members);
  };
