/** The `token`, `role` and `revoke` commands. They need a running master. */
import { type Command, InvalidArgumentError } from 'commander';
import type { RoleSet } from '../../node/trust/api.ts';
import { roles } from '../../wire/member.ts';
import type { Act } from '../command.ts';
import { durationMs } from '../option-values.ts';
import { programText } from '../program-name.ts';
import { tableOf } from '../table.ts';

interface TokenRow {
  readonly id: string;
  readonly role: string;
  readonly name: string | null;
  readonly zone: string | null;
  readonly state: string;
  readonly usedBy: string | null;
  readonly expiresAt: string;
}

const secondsOf = (text: string): number => durationMs(text) / 1000;

function roleOf(text: string): string {
  if ((roles as readonly string[]).includes(text)) return text;
  throw new InvalidArgumentError(`It takes one of ${roles.join(', ')}.`);
}

export function addIdentityCommands(program: Command, act: Act): void {
  const token = program.command('token').description('manage single-use join tokens');
  token
    .command('create')
    .description('create a token for `bellwether join TOKEN`')
    .requiredOption('--role <role>', roles.join(', '), roleOf)
    .option('--name <name>', 'fix the name of the new node (default: it chooses)')
    .option('--zone <zone>', 'fix its failure zone (default: it chooses)')
    .option('--ttl <time>', 'how long the token is valid, such as 15m, 1h or 2d', secondsOf, 3600)
    .action(
      act(async ({ client, io, options, print }) => {
        const { role, name, zone, ttl } = options;
        const json = { role, name, zone, ttlSeconds: ttl };
        const made = await client.call<TokenRow & { token: string }>('POST', '/v1/tokens', {
          json,
        });
        // Only the token goes to standard output, so that a script can capture it.
        io.err(`for one ${made.role}, once, until ${made.expiresAt}; on that machine:\n`);
        io.err('  bellwether join TOKEN\n');
        if (programText() !== 'bellwether')
          io.err('or, in a checkout there:\n  node dist/bellwether.mjs join TOKEN\n');
        print(made, () => `${made.token}\n`);
      }),
    );
  token
    .command('ls')
    .description('list tokens and their state')
    .action(
      act(async ({ client, print }) => {
        const { tokens } = await client.call<{ tokens: TokenRow[] }>('GET', '/v1/tokens');
        const rows = tokens.map((row) => [
          row.id,
          row.role,
          row.name ?? '',
          row.zone ?? '',
          row.state,
          row.expiresAt,
          row.usedBy ?? '',
        ]);
        const head = ['ID', 'ROLE', 'NAME', 'ZONE', 'STATE', 'EXPIRES', 'USED BY'];
        print(tokens, () => tableOf(head, rows));
      }),
    );
  program
    .command('role')
    .description('manage the roles of members')
    .command('set')
    .description('change the role of a member without rejoining')
    .argument('<name>', 'the member')
    .argument('<role>', roles.join(', '), roleOf)
    .option('--zone <zone>', 'its new failure zone (default: unchanged)')
    .action(
      act(async ({ client, args: [name = '', role = ''], options: { zone }, print }) => {
        const path = `/v1/members/${encodeURIComponent(name)}/role`;
        const done = await client.call<RoleSet>('POST', path, { json: { role, zone } });
        const led = done.handedOver ? ', and transferred leadership first' : '';
        const was = done.was === done.role ? 'as before' : `now, it was a ${done.was}${led}`;
        const now = done.changed ? was : 'already';
        print(done, () => `${done.name} is a ${done.role} ${now}, in zone ${done.zone}\n`);
      }),
    );
  program
    .command('revoke')
    .description('remove a member and refuse its key permanently')
    .argument('<name>', 'name or peer id of a current or former member')
    .option('--reason <text>', 'reason to record')
    .action(
      act(async ({ client, args: [name = ''], options, print }) => {
        const path = `/v1/members/${encodeURIComponent(name)}/revoke`;
        const done = await client.call<{ revoked: string; peerId: string }>('POST', path, {
          json: { reason: options.reason },
        });
        print(done, () => `${done.revoked} (${done.peerId}) is removed, and its key is refused\n`);
      }),
    );
}
