/** The `token`, `role` and `revoke` commands. They need a running master. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { InputOf, Role } from '#api/client/index.ts';
import { areAllLoopback } from '#base/system/loopback.ts';
import { roles } from '#base/wire/cluster/member.ts';
import { decodeJoinToken, tokenPrefix } from '#base/wire/trust/join-token.ts';
import { onlyLoopbackText } from '#cluster/trust/join-failure.ts';
import type { Act } from '../command.ts';
import { durationMs, parseWholeNumber, rankFlags } from '../option-values.ts';
import { programText } from '../program-name.ts';
import { keepKeyFlags, keepKeyOf, lossText, shutOutText } from '../shut-out-text.ts';
import { firstOf, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';

const usersShownMax = 3;

const secondsOf = (text: string): number => durationMs(text) / 1000;

function roleOf(text: string): string {
  if ((roles as readonly string[]).includes(text)) return text;
  throw new InvalidArgumentError(`It takes one of ${roles.join(', ')}.`);
}

function isOnlyLocal(token: string): boolean {
  try {
    return areAllLoopback(decodeJoinToken(token).addresses);
  } catch {
    // The agent may run a later release, with another format.
    return false;
  }
}

export function addIdentityCommands(program: Command, act: Act): void {
  const token = program.command('token').description('manage the tokens with which machines join');
  token
    .command('create')
    .description('create a token for `bellwether join TOKEN`')
    .requiredOption('--role <role>', roles.join(', '), roleOf)
    .option('--name <name>', 'fix the name of the new node (default: it chooses)')
    .option('--zone <zone>', 'fix its failure zone (default: it chooses)')
    .option(...rankFlags('it chooses'), parseWholeNumber)
    .option(
      '--uses <count>',
      'how many workers or leechers it admits, up to 1000',
      parseWholeNumber,
    )
    .addOption(
      new Option('--ttl <time>', 'how long the token is valid')
        .argParser(secondsOf)
        .default(3600, '1h'),
    )
    .action(
      act(async ({ client, io, options, print }) => {
        const { role, name, zone, rank, uses, ttl } = options;
        const body = { role, name, zone, rank, uses, ttlSeconds: ttl };
        const made = await client.createJoinToken({ body } as InputOf<'createJoinToken'>);
        // Only the token goes to standard output, so that a script can capture it.
        io.err(
          (made.uses ?? 1) === 1
            ? `for one ${made.role}, once, until ${made.expiresAt}; on that machine:\n`
            : `for ${made.uses} ${made.role}s, until ${made.expiresAt}; on each machine:\n`,
        );
        // A terminal shows the whole line. Anywhere else, standard error may be a log.
        io.err(`  bellwether join ${io.watched && io.screen ? made.token : 'TOKEN'}\n`);
        if (programText() !== 'bellwether')
          io.err('In a checkout, `node dist/bellwether.mjs` stands for `bellwether`.\n');
        if (isOnlyLocal(made.token)) io.err(wrapText(`The token ${onlyLoopbackText}.\n`));
        print(made, () => (io.watched && io.screen ? '' : `${made.token}\n`));
      }),
    );
  token
    .command('ls')
    .description('list tokens and their state')
    .action(
      act(async ({ client, print }) => {
        const { tokens } = await client.listJoinTokens();
        const rows = tokens.map((row) => [
          row.id,
          row.role,
          row.name ?? '',
          row.zone ?? '',
          row.state,
          `${row.used ?? Number(row.usedBy !== null)}/${row.uses ?? 1}`,
          row.expiresAt,
          row.users ? firstOf(row.users, usersShownMax) : (row.usedBy ?? ''),
        ]);
        const head = ['ID', 'ROLE', 'NAME', 'ZONE', 'STATE', 'USES', 'EXPIRES', 'USED BY'];
        print(tokens, () => tableOf(head, rows));
      }),
    );
  token
    .command('revoke')
    .description('let a token admit no more machines')
    .argument('<id>', "its id from 'token ls', or the token itself")
    .action(
      act(async ({ client, args: [given = ''], print }) => {
        const id = given.startsWith(tokenPrefix) ? decodeJoinToken(given).id : given;
        const done = await client.revokeJoinToken({ id });
        const stay = done.used ? '; the machines that have joined with it stay members' : '';
        print(done, () => `join token ${id} is ${done.state}, and admits nobody${stay}\n`);
      }),
    );
  program
    .command('role')
    .description('manage the roles of members')
    .command('set')
    .description('change the role, rank or zone of a member without rejoining')
    .argument('<name>', 'the member')
    .argument('<role>', roles.join(', '), roleOf)
    .option('--zone <zone>', 'its new failure zone (default: unchanged)')
    .option(...rankFlags('unchanged'), parseWholeNumber)
    .option('--force', 'even if the cluster would miss its vote or its copies')
    .action(
      act(async ({ client, args: [name = '', role = ''], options, print }) => {
        const { zone, rank, force } = options as { zone?: string; rank?: number; force?: true };
        const body = { role: role as Role, zone, rank, force };
        const done = await client.setMemberRole({ name, body });
        const led = done.handedOver ? ', and transferred leadership first' : '';
        const was = done.was === done.role ? 'as before' : `now, it was a ${done.was}${led}`;
        const now = done.changed ? was : 'already';
        const ranked = rank === undefined ? '' : `, with rank ${done.rank}`;
        print(done, () => `${done.name} is a ${done.role} ${now}, in zone ${done.zone}${ranked}\n`);
      }),
    );
  program
    .command('revoke')
    .description('remove a member and refuse its key permanently')
    .argument('<name>', 'name or peer id of a current or former member')
    .option('--reason <text>', 'reason to record')
    .option(...keepKeyFlags)
    .action(
      act(async (context) => {
        const { client, args, options, print } = context;
        const [name = ''] = args;
        const body = { reason: options.reason as string | undefined, keepKey: keepKeyOf(context) };
        const lost = await lossText(context, name);
        const done = await client.revokeMember({ name, body });
        const removed = `${done.revoked} (${done.peerId}) is removed, and its key is refused\n`;
        print(done, () => removed + wrapText(lost + shutOutText(done)));
      }),
    );
}
