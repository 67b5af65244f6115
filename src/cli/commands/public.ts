/** The `public` command, and what other commands do and print for `--public`. */
import type { Command } from 'commander';
import type { PublicList } from '#api/client/index.ts';
import type { Act, Context } from '../command.ts';
import { secretQuery } from '../publish-guard.ts';
import { warnOfRules } from '../site-options.ts';
import { tableOf } from '../table.ts';

/** `url` is null if the node that answered knows no public gateway. */
export const publicText = (url: string | null): string =>
  url === null
    ? 'public, but no gateway is known; start an agent with --gateway-port 8088\n'
    : `public at ${url}\n`;

/** Applies `--public` or `--no-public` to a pin, and returns the line that says so. */
export async function markAsAsked(
  context: Context,
  cid: string,
  isLocalTree = false,
): Promise<string> {
  const { client, options } = context;
  if (options.public === undefined) return '';
  const done = await (options.public
    ? client.publishPin({ cid, ...secretQuery(context, isLocalTree) })
    : client.unpublishPin({ cid }));
  warnOfRules(context, done);
  if (!done.public) return 'not public, unless it is part of something that is\n';
  return (options.public ? '' : "still a public name's version, so ") + publicText(done.url);
}

export const filesUntil = ({ until }: { readonly until: string }): string => `files until ${until}`;

type Listed = Pick<PublicList['pins'][number], 'announcement'>;

const announcedCells = ({ announcement }: Listed): string[] =>
  announcement ? [announcement.announced ? 'yes' : `no: ${announcement.why}`] : [];

function policyText(actions: readonly string[] | undefined): string {
  if (actions === undefined) return '';
  return actions.includes('ListBucket') ? ' (also on S3, with listings)' : ' (also on S3)';
}

async function list({ client, print }: Context): Promise<void> {
  const answer = await client.listPublic();
  const { names, pins } = answer;
  const rows = [
    ...names.flatMap(({ name, cid, url, previous, ...one }) => [
      [`@${name}${policyText(one.s3Actions)}`, cid, url, ...announcedCells(one)],
      ...(previous ? [[`@${name} (previous ${filesUntil(previous)})`, previous.cid, url]] : []),
    ]),
    ...pins.map(({ name, cid, url, ...one }) => [name, cid, url, ...announcedCells(one)]),
  ];
  const states = [...names, ...pins].flatMap(({ announcement }) => announcement ?? []);
  const done = states.filter(({ announced }) => announced).length;
  print(answer, () =>
    states.length === 0
      ? tableOf(['NAME', 'CID', 'URL'], rows)
      : `${tableOf(['NAME', 'CID', 'URL', 'ANNOUNCED'], rows)}\n` +
        `${done} of ${states.length} announced to the IPFS network\n`,
  );
}

export function addPublicCommand(program: Command, act: Act): void {
  program
    .command('public')
    .description('list the names and pins that the public gateway serves')
    .action(act(list));
}
