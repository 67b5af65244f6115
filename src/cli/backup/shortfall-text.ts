/** How every command tells what a target lacks: by path, and with the command for the rest. */

import type { Loss } from '#files/backup/restorable.ts';
import type { Cause, Shortfall } from '#files/backup/shortfalls.ts';
import { programText, shellArgument } from '../program-name.ts';
import { clean } from '../table.ts';
import { namedPinText } from './file-backup.ts';
import type { RestoreOptions } from './options.ts';
import { snapshotText } from './target-options.ts';

const shownMax = 100;

const causeTexts: Readonly<Record<Cause, string>> = {
  damaged: 'is damaged in the target',
  incomplete: 'lacked blocks in the cluster when it was backed up',
  excused: 'was never saved whole',
  unsaved: 'has no backup of its latest state',
};

interface ShownLoss {
  readonly path: string;
  /** The snapshot with an older version of it, or null. */
  readonly olderIn: string | null;
}

export interface ShownShortfall {
  readonly what: string;
  readonly cid: string;
  readonly cause: Cause;
  /** The snapshot that `restore --only` takes, or null if nothing is left. */
  readonly snapshot: string | null;
  /** The state that it takes. */
  readonly savedCid: string | null;
  readonly lost: readonly ShownLoss[];
}

export const shownLosses = (losses: readonly Loss[]): ShownLoss[] =>
  losses.map(({ path, older }) => ({ path, olderIn: older?.snapshot.manifest.id ?? null }));

export const shownShortfall = ({ what, pin, found, losses }: Shortfall): ShownShortfall => ({
  what,
  cid: pin.cid,
  cause: pin.cause,
  snapshot: found?.state.snapshot.manifest.id ?? null,
  savedCid: found?.state.cid.toString() ?? null,
  lost: shownLosses(losses),
});

function firstLines<Item>(items: readonly Item[], textOf: (item: Item) => string): string {
  const more = items.length - shownMax;
  return (
    items.slice(0, shownMax).map(textOf).join('') +
    (more > 0 ? `  and ${more} more, which --json lists\n` : '')
  );
}

export const lossesText = (what: string, losses: readonly Loss[]): string =>
  firstLines(shownLosses(losses), ({ path, olderIn }) => {
    const shown = clean(`${what}/${path}`);
    return olderIn === null ? `  LOST  ${shown}\n` : `  OLDER ${shown}, from snapshot ${olderIn}\n`;
  });

/** A `restore` on the same target and cluster. */
export function restoreCommand(options: RestoreOptions, ...words: string[]): string {
  const given = {
    '--from': options.from,
    '--key-file': options.keyFile,
    '--data': options.data,
    '--url': options.url,
    '--token-file': options.tokenFile,
    '--ca-file': options.caFile,
    '--snapshot': options.snapshot,
  };
  const flags = Object.entries(given).flatMap(([flag, value]) =>
    value ? [flag, String(value)] : [],
  );
  if (!options.keyFile) flags.push('--ask-passphrase');
  return `${programText()} restore ${[...flags, ...words].map(shellArgument).join(' ')}`;
}

const isEarlierVersion = ({ pin }: Shortfall): boolean =>
  pin.currentOf.length === 0 && pin.versionOf !== undefined;

function shortfallText(shortfall: Shortfall): string {
  const { what, pin, found, losses } = shortfall;
  const cause = causeTexts[pin.cause];
  if (isEarlierVersion(shortfall))
    return `${what}, an earlier version of @${pin.versionOf}, ${cause}\n`;
  const subject = what === pin.cid ? namedPinText(what, pin.name) : what;
  if (found === null) return `${subject} ${cause}; nothing of it can be restored\n`;
  const state = found.state.cid.equals(pin.root) ? 'it' : 'an older state';
  const paths = lossesText(what, losses);
  const has = `${snapshotText(found.state.snapshot)} has ${state}`;
  return `${subject} ${cause}; ${has}${losses.length > 0 ? ', except:' : ''}\n${paths}`;
}

/** `when` is the opening clause of the advice. */
export function shortfallsText(
  shortfalls: readonly Shortfall[],
  options: RestoreOptions,
  when: string,
): string {
  const left = shortfalls.filter(
    (shortfall) => shortfall.found !== null && !isEarlierVersion(shortfall),
  );
  const flags = left.slice(0, shownMax).flatMap(({ what }) => ['--only', what]);
  const command = restoreCommand(options, ...flags);
  const next = `${when}, this brings back what the target has of them: ${command}\n`;
  return firstLines(shortfalls, shortfallText) + (left.length > 0 ? next : '');
}
