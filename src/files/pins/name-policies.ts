/**
 * How a change of a pin's copies concerns the names that hold the pin. Given as `@NAME`, it sets
 * that name's policy. It never takes the pin below what any other name asks for.
 */
import { isDeepStrictEqual } from 'node:util';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { type NameRecord, policyOf, writeName } from '#cluster/catalog/names/names.ts';
import { type PinPut, withKept } from '#cluster/catalog/pins/pin-request.ts';
import { localRead, type PinDeps } from './api.ts';
import { recordNamePin } from './name-pins.ts';
import type { Change, Planned } from './rules.ts';

const setsCopies = ({ keeps = [], on }: PinPut): boolean =>
  !keeps.includes('min') || !keeps.includes('max') || on !== undefined;

function policyCommands(
  record: NameRecord,
  put: PinPut,
  { pin }: Planned['holds'],
): SimpleCommand[] {
  const before = policyOf(record, pin, put);
  const {
    min,
    max,
    on = [],
  } = withKept(put, { ...before, name: '', labels: {}, expiresAtMs: null });
  const settings = { ...record.settings, copies: { min, max, on } };
  if (isDeepStrictEqual(settings, record.settings)) return [];
  return writeName(record.name, record, { versions: record.versions, settings });
}

async function withPolicies(
  deps: PinDeps,
  change: Change | undefined,
  planned: Planned,
): Promise<Planned> {
  const { holds, command } = planned;
  if (command instanceof AgentError || command.type !== 'pin.put' || !setsCopies(command))
    return planned;
  const ofName = change?.action === 'pin' ? change.ofName : undefined;
  const names = new Set([...holds.names, ...(ofName === undefined ? [] : [ofName])]);
  if (names.size === 0) return planned;
  let { min, max } = command;
  let further: SimpleCommand[] = [];
  for (const name of names) {
    const { value: record } = await deps.query('names.get', { name }, localRead);
    if (record !== null && name === ofName)
      further = [
        ...policyCommands(record, command, holds),
        ...(await recordNamePin(deps, name, command, holds)),
      ];
    else if (record?.settings.copies !== undefined) {
      min = Math.max(min, record.settings.copies.min);
      max = Math.max(max, record.settings.copies.max);
    }
  }
  return { holds, command: { ...command, min, max }, further };
}

export async function withNamePolicies(
  deps: PinDeps,
  changes: readonly Change[],
  planned: readonly Planned[],
): Promise<Planned[]> {
  const all: Planned[] = [];
  for (const [at, one] of planned.entries()) all.push(await withPolicies(deps, changes[at], one));
  return all;
}
