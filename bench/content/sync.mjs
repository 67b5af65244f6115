// What a version with one changed file costs, and a read across a slow link.
// Options: --only layouts,sizes,link,large,edits. The last two run only if they are named.
// `edits` stands for edit-rates and edit-large. `large` needs 45 GB of disk.
import { measureEditRates } from './sync-edit-rates.mjs';
import { measureEdits } from './sync-edits.mjs';
import { measureLayouts } from './sync-layouts.mjs';
import { measureSlowLink } from './sync-link.mjs';
import { measureLarge, measureSizes } from './sync-sizes.mjs';

export const indexes = true;

const parts = {
  layouts: measureLayouts,
  sizes: measureSizes,
  link: measureSlowLink,
  large: measureLarge,
  'edit-rates': measureEditRates,
  'edit-large': measureEdits,
};

export async function run(options) {
  const names = options.only?.replace(/\bedits\b/, 'edit-rates,edit-large').split(',') ?? [
    'layouts',
    'sizes',
    'link',
  ];
  if (!names.every((name) => Object.hasOwn(parts, name)))
    throw new Error(`--only takes ${Object.keys(parts).join(', ')}, not ${options.only}`);
  const results = [];
  for (const name of names) results.push({ name, ...(await parts[name](options)) });
  const verdicts = results.map(
    ({ name, ok, limits }) => `${name}: ${ok ? 'within' : 'over'} ${limits}`,
  );
  return {
    rows: results.flatMap(({ rows }) => rows),
    rounds: options.rounds,
    ok: results.every(({ ok }) => ok),
    profileText: verdicts.join('\n'),
  };
}
