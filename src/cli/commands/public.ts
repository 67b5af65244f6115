/** The `public` command, and what other commands do and print for `--public`. */
import type { Command } from 'commander';
import type { Act, Context } from '../command.ts';
import { warnOfRules } from '../site-options.ts';
import { tableOf } from '../table.ts';

/** `url` is null if the node that answered knows no public gateway. */
export const publicText = (url: string | null): string =>
  url === null
    ? 'public, but no gateway is known; start an agent with --gateway-port 8080\n'
    : `public at ${url}\n`;

/** Applies `--public` or `--no-public` to a pin, and returns the line that says so. */
export async function markAsAsked(context: Context, cid: string): Promise<string> {
  const { client, options } = context;
  if (options.public === undefined) return '';
  const done = await (options.public ? client.publishPin({ cid }) : client.unpublishPin({ cid }));
  warnOfRules(context, done);
  if (!done.public) return 'not public, unless it is part of something that is\n';
  return (options.public ? '' : "still a public name's version, so ") + publicText(done.url);
}

export const filesUntil = ({ until }: { readonly until: string }): string => `files until ${until}`;

async function list({ client, print }: Context): Promise<void> {
  const answer = await client.listPublic();
  const rows = [
    ...answer.names.flatMap(({ name, cid, url, previous }) => [
      [`@${name}`, cid, url],
      ...(previous ? [[`@${name} (previous ${filesUntil(previous)})`, previous.cid, url]] : []),
    ]),
    ...answer.pins.map(({ name, cid, url }) => [name, cid, url]),
  ];
  print(answer, () => tableOf(['NAME', 'CID', 'URL'], rows));
}

export function addPublicCommand(program: Command, act: Act): void {
  program
    .command('public')
    .description('list the names and pins that the public gateway serves')
    .action(act(list));
}
