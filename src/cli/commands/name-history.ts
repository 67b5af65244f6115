/** The `name history` command: the versions of a name, or of one file or folder in it. */
import type { NameHistory } from '#api/client/index.ts';
import { nameReferenceOf } from '#content/ipld/name-reference.ts';
import type { Context } from '../command.ts';
import { shellArgument } from '../program-name.ts';
import { warnIfStale } from '../staleness.ts';
import { clean, sizeOf, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { filesUntil } from './public.ts';

type Version = NameHistory['versions'][number];

const pinTexts = { name: 'goes with the name', user: 'stays until pin rm', missing: 'missing' };

function changesText({ atPath }: Version, isLast: boolean): string | null {
  if (atPath === undefined) return null;
  const { changes, truncated, error } = atPath;
  if (error !== null) return `not known: ${error}`;
  if (changes === null) return isLast ? 'the oldest that is kept' : 'not known';
  const texts = changes.map(({ change, path }) => (path === '' ? change : `${change} ${path}`));
  return (texts.join(', ') || 'none') + (truncated ? ' and more' : '');
}

function versionsText({ versions, previous }: NameHistory): string {
  const rows = versions.map((one, at) => [
    one.version,
    one.cid,
    one.createdAt,
    pinTexts[one.pin],
    one.public ? 'yes' : previous && at === 1 ? filesUntil(previous) : 'no',
    changesText(one, at === versions.length - 1),
  ]);
  const optional = ['CID'];
  if (versions.every(({ pin }) => pin === 'name')) optional.push('PIN');
  if (!previous && !versions.some((one) => one.public)) optional.push('PUBLIC');
  return tableOf(['VERSION', 'CID', 'CREATED', 'PIN', 'PUBLIC', 'CHANGES'], rows, optional);
}

function strandedText({ name, stranded = [] }: NameHistory): string {
  if (stranded.length === 0) return '';
  const rows = stranded.map(({ version, cid, pinnedAt }) => [version, cid, pinnedAt]);
  return [
    '\n',
    wrapText('Stranded states, whose later edits are lost. They are possibly unacknowledged:\n'),
    tableOf(['VERSION', 'CID', 'PINNED'], rows),
    `To take one: bellwether name rollback ${name} --to VERSION\n`,
    'To discard one: bellwether pin rm CID\n',
  ].join('');
}

function pathText({ versions }: NameHistory): string {
  const rows = versions.map((one, at) => [
    one.version,
    one.createdAt,
    sizeOf(one.atPath?.bytes ?? null),
    changesText(one, at === versions.length - 1),
  ]);
  return tableOf(['VERSION', 'CREATED', 'SIZE', 'CHANGES'], rows);
}

function adviceOn({ name, versions }: NameHistory, path: string): string {
  const earlier = versions.slice(1).find(({ atPath }) => atPath?.cid);
  if (earlier === undefined) return '';
  const words = [`@${name}:${earlier.version}${path}`, `@${name}${path}`];
  const command = clean(`bellwether cp ${words.map(shellArgument).join(' ')}`);
  return wrapText(`To put version ${earlier.version} back: ${command}\n`);
}

export async function history(context: Context): Promise<void> {
  const { client, io, args, json, print } = context;
  const { name = '', path = '' } = nameReferenceOf(`@${args[0]?.replace(/^@/, '')}`) ?? {};
  // For a path, the answer says what has changed.
  const answer = await client.getNameHistory({ name, path: path || (json ? undefined : '/') });
  const below = path.replace(/\/+$/, '');
  warnIfStale(context, [answer.staleMs]);
  print(answer, () =>
    below === '' ? versionsText(answer) + strandedText(answer) : pathText(answer),
  );
  if (below !== '' && !json && io.screen) io.err(adviceOn(answer, below));
}
