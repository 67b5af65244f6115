/**
 * Records who wants a pin besides a user. A CID that pinning requests, names, shares or stranded
 * states hold has one reserved row. It counts the holds, and has the version of the pin that the
 * first of them made. The pin goes with the last hold only at that version, so a pin that was made
 * or changed in any other way stays. The names that have a hold are listed in a second row.
 *
 * Each function returns commands for a batch. They fail if the count has changed since it was read.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, LogIndex } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { isSameRule } from '#base/wire/files/pin-rule.ts';
import { above, privatePrefixes, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { anyValue, defineRow } from '#base/wire/row.ts';
import { readRow } from '../index/query-index.ts';
import { defineQuery, pageLimitMax } from '../query.ts';
import { type PinPut, type PinRequest, pinPut } from './pin-request.ts';
import { type PinRecord, pinsGet } from './query-pins.ts';

interface Stored {
  /** The number of holds, those of names and shares included. */
  readonly requests: number;
  /** How many of them are those of shares. Missing if none are. */
  readonly shares: number;
  /** `same`: the pin was written with this row and has its version. 0: no hold made it. */
  readonly pinVersion: LogIndex | 'same';
}

const countRows = defineRow(`${privatePrefixes.pinning}cid/`, anyValue<Partial<Stored>>());
const nameRows = defineRow(`${reservedPrefix}name-holds/`, anyValue<{ names?: string[] }>());

export interface Holds {
  readonly cid: CidText;
  readonly pin: PinRecord | null;
  readonly count: number;
  /** The names that have it among their versions. Each is one hold. */
  readonly names: readonly string[];
  /** The number of shares that hold it. */
  readonly shares: number;
  /** While the pin has this version, it goes with its last hold. */
  readonly pinVersion: LogIndex;
  /** 0 if there is no row. */
  readonly rowVersion: LogIndex;
}

export const namesHolding = (db: DatabaseSync, cid: CidText): string[] =>
  readRow(db, nameRows, cid)?.value.names ?? [];

/** Whether a name holds the row of `pins`, in SQL. The keys are read once for each statement. */
export const isHeldByNameSql = `cid IN (SELECT substr(key, ${nameRows.range.prefix.length + 1})
  FROM index_rows WHERE type = '${nameRows.range.index}'
    AND key > '${nameRows.range.prefix}' AND key < '${above(nameRows.range.prefix)}')`;

export const isShared = (db: DatabaseSync, cid: CidText): boolean =>
  (readRow(db, countRows, cid)?.value.shares ?? 0) > 0;

/** The pin and the holds of each CID, read at one index. */
export const holdsGet = defineQuery(
  z.object({ cids: z.array(z.string()).max(pageLimitMax) }),
  (db, { cids }): Holds[] =>
    cids.map((cid) => {
      const row = readRow(db, countRows, cid);
      const { requests = 0, shares = 0, pinVersion = 0 } = row?.value ?? {};
      const rowVersion = row?.version ?? 0;
      return {
        cid,
        pin: pinsGet(db, { cid }),
        count: requests,
        names: namesHolding(db, cid),
        shares,
        pinVersion: pinVersion === 'same' ? rowVersion : pinVersion,
        rowVersion,
      };
    }),
);

/** Whether the pin goes with its last hold. */
export const belongsToHolders = ({ pin, pinVersion }: Holds): boolean =>
  pin?.version === pinVersion;

function write(holds: Holds, change: Partial<Stored>): SimpleCommand {
  const { requests = holds.count, shares = holds.shares, pinVersion = holds.pinVersion } = change;
  const value = requests === 0 ? null : { requests, pinVersion, ...(shares > 0 && { shares }) };
  return countRows.write(holds.cid, value, holds.rowVersion);
}

const writeNames = ({ cid }: Holds, names: string[]): SimpleCommand =>
  nameRows.write(cid, names.length === 0 ? null : { names });

function hold(holds: Holds, put: PinPut, change: Partial<Stored>): SimpleCommand[] {
  if (holds.pin !== null) return [write(holds, change)];
  return [{ ...put, expectedVersion: 0 }, write(holds, { ...change, pinVersion: 'same' })];
}

/** `put` makes the pin if there is none. `added` is 0 if the request has a hold already. */
export const holdForRequest = (holds: Holds, put: PinPut, added: 0 | 1): SimpleCommand[] =>
  hold(holds, put, { requests: holds.count + added });

/**
 * `put` makes the pin if there is none. An existing pin is written again as it is, so that this
 * batch and a concurrent removal of the pin cannot both succeed.
 */
function holdFirmly(
  holds: Holds,
  put: PinPut,
  change: Partial<Stored>,
  request: PinRequest = {},
): SimpleCommand[] {
  if (holds.pin === null) return hold(holds, put, change);
  return [
    pinPut(holds.cid, request, { expectedVersion: holds.pin.version }),
    write(holds, { ...change, pinVersion: belongsToHolders(holds) ? 'same' : 0 }),
  ];
}

/**
 * What must change of the pin, so that it has the copies that `put` asks for a name. A pin that
 * others want too gets the most that any of them asks for, and keeps its rule if it has one.
 */
function changeFor({ pin, ...holds }: Holds, put: PinPut, name: string): PinRequest | null {
  if (pin === null) return null;
  const { on = [] } = pin;
  const isAlone =
    holds.count === 1 && holds.names.includes(name) && pin.version === holds.pinVersion;
  const min = isAlone ? put.min : Math.max(pin.min, put.min);
  const max = isAlone ? put.max : Math.max(pin.max, put.max);
  const takesRule = (isAlone || on.length === 0) && !isSameRule(on, put.on);
  if (min === pin.min && max === pin.max && !takesRule) return null;
  return { min, max, ...(takesRule && { on: put.on ?? [] }) };
}

/** Gives no commands if the name holds the pin already, as it wants it. */
export function holdForName(holds: Holds, put: PinPut, name: string): SimpleCommand[] {
  const request = changeFor(holds, put, name);
  if (holds.names.includes(name))
    return holds.pin !== null && request === null ? [] : holdFirmly(holds, put, {}, request ?? {});
  const listed = writeNames(holds, [...holds.names, name].sort());
  return [...holdFirmly(holds, put, { requests: holds.count + 1 }, request ?? {}), listed];
}

/** Gives an existing pin the copies that `put` will ask for a name, if those are more. */
export function raiseForName(holds: Holds, put: PinPut, name: string): SimpleCommand[] {
  const { cid, pin } = holds;
  const request = changeFor(holds, put, name);
  if (pin === null || request === null || put.min <= pin.min) return [];
  if (holds.count > 0) return holdFirmly(holds, put, {}, request);
  return [pinPut(cid, request, { expectedVersion: pin.version })];
}

export const holdForShare = (holds: Holds, put: PinPut): SimpleCommand[] =>
  holdFirmly(holds, put, { requests: holds.count + 1, shares: holds.shares + 1 });

/** The pin loses the kind `state`, so its holders end their leases. `pin rm` removes it. */
export const holdForStrandedState = (holds: Holds, put: PinPut): SimpleCommand[] =>
  holdFirmly(holds, put, { requests: holds.count + 1 });

/** A temporary pin has no owner, so the name takes it over with the fields of `put`. */
export function holdTemporary(holds: Holds, put: PinPut, name: string): SimpleCommand[] {
  return [
    { ...put, expectedVersion: holds.pin?.version ?? 0 },
    write(holds, { requests: holds.count + 1, pinVersion: 'same' }),
    writeNames(holds, [...holds.names, name].sort()),
  ];
}

export interface Release {
  /** The name whose hold ends; another kind of hold if there is none. */
  readonly name?: string;
  readonly isShare?: boolean;
  readonly keepPin?: boolean | undefined;
  /** The number of pins, if the guard against mass removals is to count a removal. */
  readonly ofPins?: number | undefined;
}

/** Ends one hold. After the last hold, a pin that only holds wanted is removed. */
export function release(holds: Holds, how: Release): SimpleCommand[] {
  const { name, isShare, keepPin, ofPins } = how;
  if (name === undefined ? holds.count === 0 : !holds.names.includes(name)) return [];
  const others = holds.names.filter((one) => one !== name);
  const rows = [
    write(holds, { requests: holds.count - 1, shares: holds.shares - (isShare ? 1 : 0) }),
    ...(name === undefined ? [] : [writeNames(holds, others)]),
  ];
  if (keepPin || holds.count > 1 || !belongsToHolders(holds)) return rows;
  const counted = ofPins === undefined ? {} : { ofPins };
  return [
    { type: 'pin.rm', cid: holds.cid, expectedVersion: holds.pinVersion, ...counted },
    ...rows,
  ];
}

/** Ends a user's claim on a pin that is held. It then goes with its last hold. */
export const handToHolders = (holds: Holds): SimpleCommand =>
  write(holds, { pinVersion: holds.pin?.version ?? 0 });
