/** The `name` commands: stable names for content that changes. */

import { writeFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { Client, InputOf, Name, NameWritten } from '#api/client/index.ts';
import { byName } from '#base/name-order.ts';
import { systemReason } from '#base/system-reason.ts';
import { plural } from '#base/words.ts';
import { asMissing } from '../client/failure.ts';
import { apiPages } from '../client/pages.ts';
import type { Act, Context } from '../command.ts';
import { pinOfCid, wantedText, warnOfTooFewNodes, withCopies } from '../copies.ts';
import { ExitError } from '../exit-code.ts';
import { versionsAdvice } from '../help-texts.ts';
import { readLocalFile } from '../local-tree.ts';
import { limitsText, nameLimitsOf, withLimitOptions } from '../name-limits.ts';
import { parseWholeNumber } from '../option-values.ts';
import { keepOption, ruleFieldsOf, withRuleOptions, withWaitOptions } from '../pin-options.ts';
import { isConfirmed } from '../prompt.ts';
import { secretQuery, withSecretOption } from '../publish-guard.ts';
import { siteSettingsOf, warnOfRules, withSiteOptions } from '../site-options.ts';
import { warnIfStale } from '../staleness.ts';
import { clean, tableOf } from '../table.ts';
import { history } from './name-history.ts';
import { publicText } from './public.ts';

/** Longer than any key, so the agent refuses a file that was truncated to this size. */
const keyBytesMax = 8 * 1024;

interface Options {
  readonly keep?: number;
  readonly min?: number;
  readonly max?: number;
  readonly from?: number;
  readonly public?: boolean;
  readonly domain?: string[] | false;
  readonly to?: number;
  readonly limit?: number;
  readonly ifVersion?: number;
  readonly confirmMany?: true;
  readonly deleteKey?: true;
}

/** Takes `@NAME` too. */
function nameIn({ args: [text = ''] }: Context): string {
  if (/^@[^/]+\/./.test(text))
    throw new ExitError('usage', `this command takes a whole name, not ${text}. ${versionsAdvice}`);
  return text.replace(/^@/, '');
}

const stillPublicText = (cid: string): string =>
  `${cid} is PUBLIC all the same, as a pin or by another name; 'bellwether public' shows which, ` +
  `and 'bellwether pin add ${cid} --no-public' makes the pin private\n`;

const keyMissingText = ({ name, ipns }: Pick<Name, 'name' | 'ipns'>): string =>
  `/ipns/${ipns} is NOT updated, because a restore left its key out; ` +
  `'bellwether name import ${name} FILE' gives it back\n`;

/** Scripts read the CID from a pipe. A person at a terminal needs only the version. */
export function movedText({ io }: Context, done: NameWritten): string {
  const { name, cid, version, moved } = done;
  const at = io.screen ? 'at' : `${cid},`;
  const head = `@${name} is ${moved ? 'now' : 'still'} ${at} version ${version}\n`;
  if (!done.public) return head + (done.cidPublic ? stillPublicText(cid) : '');
  return head + publicText(done.url) + (done.ipnsKeyMissing ? keyMissingText(done) : '');
}

/** null if there is no such name. */
export async function currentOf({ client }: Context, name: string): Promise<Name | null> {
  const found = await client.getName({ name, consistency: 'linearizable' }).catch(asMissing);
  return 'cid' in found ? found : null;
}

function copiesText({ copies }: NameWritten): string {
  if (!copies) return '';
  const where = copies.on.length > 0 ? `, on ${copies.on.join(', ')}` : '';
  return `its versions get ${wantedText(copies)} ${copies.max === 1 ? 'copy' : 'copies'}${where}\n`;
}

/** An edit needs `min` holders, and a further one must copy the whole name first. */
function warnIfEditsWait({ io }: Context, before: Name | null, min: number): void {
  if (!before?.edited || !before.copies || min <= before.copies.max) return;
  io.err(`bellwether: edits of @${before.name} wait until ${min} nodes have all of it\n`);
}

async function set(context: Context): Promise<void> {
  const { client, args, options, print } = context;
  const { keep, min, max, public: isPublic, domain, ifVersion } = options as Options;
  const copies = { min, max, ...ruleFieldsOf(options) };
  const body = {
    cid: args[1] ?? `@${nameIn(context)}`,
    keep,
    public: isPublic,
    ...siteSettingsOf(context),
    ...nameLimitsOf(context),
    ...copies,
    ...(domain === false && { domain: null }),
  };
  const before = min === undefined ? null : await currentOf(context, nameIn(context));
  const query = { name: nameIn(context), expectedVersion: ifVersion, ...secretQuery(context) };
  const done = await withCopies(context, {
    send: (wait) => client.putName({ ...query, ...wait, body }),
    find: pinOfCid(client, body.cid),
  });
  if (done.queued)
    context.io.err(`bellwether: queued: no member has ${done.cid}, so the nodes look for it\n`);
  warnOfRules(context, done);
  if (min !== undefined) {
    warnIfEditsWait(context, before, min);
    await warnOfTooFewNodes(context, min);
  }
  const placed = Object.values(copies).some((one) => one !== undefined) ? copiesText(done) : '';
  const undo =
    done.undoMs === 0 ? 'a removed file goes with those, and does not stay for a day\n' : '';
  const kept = context.io.screen && keep ? `it keeps ${plural(keep, 'version')}\n${undo}` : '';
  print(done, () => movedText(context, done) + kept + placed + limitsText(done));
}

async function rollback(context: Context): Promise<void> {
  const { to, ifVersion: expectedVersion } = context.options as Options;
  const name = nameIn(context);
  const query = { name, expectedVersion, ...secretQuery(context) };
  const done = await context.client.rollbackName({ ...query, body: { to } });
  warnOfRules(context, done);
  const source = to === undefined ? 'the previous version' : `version ${to}`;
  const did = context.io.screen && done.moved ? `brought back the files of ${source}\n` : '';
  context.print(done, () => did + movedText(context, done));
}

/** All names, and how stale each page of them was. */
export async function namesIn(
  client: Client,
  consistency?: InputOf<'listNames'>['consistency'],
): Promise<{ names: Name[]; ages: (number | null)[] }> {
  const names: Name[] = [];
  const ages: (number | null)[] = [];
  for await (const page of apiPages((after) => client.listNames({ after, consistency }))) {
    names.push(...page.names);
    ages.push(page.staleMs);
  }
  return { names, ages };
}

const publicCell = ({ public: isPublic, cidPublic }: Name): string =>
  isPublic ? 'yes' : cidPublic ? 'by CID' : 'no';

async function list(context: Context): Promise<void> {
  const { names, ages } = await namesIn(context.client);
  warnIfStale(context, ages);
  const sorted = names.toSorted((a, b) => byName(a.name, b.name));
  const rows = sorted.map((one) => [
    ...[one.name, one.cid, one.version, one.updatedAt, one.keep],
    ...[publicCell(one), one.follows === null ? one.ipns : `follows ${one.follows}`],
  ]);
  const titles = ['NAME', 'CID', 'VERSION', 'UPDATED', 'KEEP', 'PUBLIC', 'IPNS'];
  context.print(names, () => tableOf(titles, rows, ['CID']));
  for (const { name, followError } of names)
    if (followError) context.io.err(`bellwether: @${name} may be behind: ${clean(followError)}\n`);
  for (const one of names)
    if (one.ipnsKeyMissing) context.io.err(`bellwether: ${keyMissingText(one)}`);
}

async function diff(context: Context): Promise<void> {
  const { from, to, limit } = context.options as Options;
  const answer = await context.client.getNameDiff({ name: nameIn(context), from, to, limit });
  const lines = answer.changes.map(({ change, path }) => `${change.padEnd(7)}  /${clean(path)}\n`);
  context.print(answer, () => lines.join('') || 'no differences\n');
  if (answer.truncated) context.io.err('bellwether: there are more differences; see --limit\n');
}

async function importKey(context: Context): Promise<void> {
  const { client, args, options, print } = context;
  const file = await buffer(
    Readable.from(readLocalFile(args[1] ?? '', () => undefined, keyBytesMax)),
  );
  const body = { secret: file.toString('base64'), replace: options.replace === true };
  const done = await client.importNameKey({ name: nameIn(context), body });
  print(done, () => `@${done.name} is /ipns/${done.ipns}; publish that from nowhere else\n`);
}

async function exportKey(context: Context): Promise<void> {
  const path = context.args[1] ?? '';
  const { secret, ...done } = await context.client.exportNameKey({ name: nameIn(context) });
  const how = { mode: 0o600, flag: 'wx', flush: true };
  await writeFile(path, Buffer.from(secret, 'base64'), how).catch((cause: unknown) => {
    throw new ExitError('failure', `${path} can't be written: ${systemReason(cause)}`, { cause });
  });
  context.print({ ...done, path }, () => `${path} has the secret key of /ipns/${done.ipns}\n`);
}

async function follow(context: Context): Promise<void> {
  const body = { source: context.args[1] ?? '' };
  const done = await context.client.followName({ name: nameIn(context), body });
  context.print(done, () => `@${done.name} follows ${done.follows}, now ${done.cid}\n`);
}

async function unfollow(context: Context): Promise<void> {
  const done = await context.client.unfollowName({ name: nameIn(context) });
  context.print(done, () => `@${done.name} stays at ${done.cid}\n`);
}

/** Nobody can publish under an IPNS name again once its key is gone. */
async function confirmKeyLoss({ client, io }: Context, name: string): Promise<void> {
  const { ipns, ipnsKeyMissing } = await client.getName({ name, consistency: 'linearizable' });
  if (ipns === null || ipnsKeyMissing) return;
  const problem = `removing @${name} deletes the secret key of /ipns/${ipns} for good`;
  if (await isConfirmed(io, problem)) return;
  throw new ExitError(
    'conflict',
    `${problem}, so it is unchanged. --delete-key confirms; ` +
      `'bellwether name export ${name} FILE' saves the key, and ` +
      `'bellwether name set ${name} --no-public' only takes the name offline`,
  );
}

async function remove(context: Context): Promise<void> {
  const { ifVersion: expectedVersion, confirmMany, deleteKey } = context.options as Options;
  const name = nameIn(context);
  if (!deleteKey) await confirmKeyLoss(context, name);
  const done = await context.client.deleteName({ name, expectedVersion, confirmMany });
  const unpinned = done.unpinned.map((cid) => `unpinned ${cid}\n`);
  const key = done.ipns ? `deleted the key of /ipns/${done.ipns}\n` : '';
  const stays = done.cidPublic ? stillPublicText(done.cid) : '';
  context.print(done, () => `removed @${name}\n${key}${unpinned.join('')}${stays}`);
}

export function addNameCommands(program: Command, act: Act): void {
  const name = program.command('name').description('manage names and their versions');
  const change = (word: string, description: string): Command =>
    name
      .command(word)
      .description(description)
      .argument('<name>', 'lower-case letters, digits and hyphens')
      .option(
        '--if-version <version>',
        'only if it is at this version; 0: absent',
        parseWholeNumber,
      );
  const setting = withWaitOptions(
    withSecretOption(change('set', 'point a name to a CID, and pin that')),
  )
    .argument(
      '[cid]',
      'CID, @NAME or gateway URL, optionally with a path (default: its current one)',
    )
    .addOption(keepOption())
    .option('--min <copies>', 'copies of each version that are enough', parseWholeNumber)
    .option('--max <copies>', 'copies of each version to make', parseWholeNumber)
    .option('--public', 'let the public gateway serve its current version')
    .option('--no-public', 'make it private again');
  withSiteOptions(withLimitOptions(withRuleOptions(setting, 'name')))
    .option('--no-domain', 'remove its host names')
    .action(act(set));
  name.command('ls').description('list names and their current versions').action(act(list));
  name
    .command('history')
    .description('list the kept versions and what changed in each, newest first')
    .argument('<name>', 'NAME, or @NAME/path for one file or folder')
    .action(act(history));
  name
    .command('diff')
    .description('list the paths that differ between two versions')
    .argument('<name>')
    .option('--from <version>', 'the old version (default: the one before --to)', parseWholeNumber)
    .option('--to <version>', 'the new version (default: the current)', parseWholeNumber)
    .option(
      '--limit <count>',
      'maximum number of paths, up to 10000 (default: 1000)',
      parseWholeNumber,
    )
    .action(act(diff));
  withSecretOption(change('rollback', 'point a name to an earlier CID again, as a new version'))
    .option(
      '--to <version>',
      'a version from name history (default: the previous)',
      parseWholeNumber,
    )
    .action(act(rollback));
  name
    .command('import')
    .description('give a name the key of an existing IPNS name; run it on a master')
    .argument('<name>')
    .argument('<file>', 'from ipfs key export, or from name export')
    .option('--replace', 'confirm, although the name has another key')
    .action(act(importKey));
  name
    .command('export')
    .description("write a name's secret IPNS key to a new file; run it on a master")
    .argument('<name>')
    .argument('<file>')
    .action(act(exportKey));
  name
    .command('follow')
    .description("keep the target of someone else's IPNS or DNSLink name pinned")
    .argument('<name>')
    .argument('<source>', '/ipns/KEY or /ipns/DOMAIN')
    .action(act(follow));
  name
    .command('unfollow')
    .description('stop following; the name keeps its versions')
    .argument('<name>')
    .action(act(unfollow));
  change('rm', 'remove a name, its IPNS key, and the pins that nothing else wants')
    .option('--delete-key', 'confirm, although the name has an IPNS key')
    .option('--confirm-many', 'confirm, although many pins were removed within the last hour')
    .action(act(remove));
}
