/** The `share` commands. */
import { hash } from 'node:crypto';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseDuration } from '#base/units.ts';
import { shareIdOf, shareSecret } from '#base/wire/files/share.ts';
import { shareSecondsMax } from '#files/publish/shares/rules.ts';
import type { Act, Context } from '../command.ts';
import { withNewestPin } from '../pin-name.ts';
import { secretQuery, withSecretOption } from '../publish-guard.ts';
import { warnOfRules } from '../site-options.ts';
import { clean, tableOf } from '../table.ts';
import { wrapForTerminal } from '../terminal.ts';

const weekMs = 7 * 86_400_000;
const lifetimeMsMax = shareSecondsMax * 1000;

function lifetimeMs(text: string): number {
  const ms = parseDuration(text);
  if (ms && ms <= lifetimeMsMax) return ms;
  throw new InvalidArgumentError(
    'It takes a duration with its unit, such as 2h or 30d, of up to 366d.',
  );
}

async function create(context: Context): Promise<void> {
  const { client, io, args, options, print, json } = context;
  const path = await withNewestPin(context, args[0] ?? '');
  const body = { path, ttlSeconds: Number(options.for) / 1000 };
  const made = await client.createShare({ ...secretQuery(context), body });
  warnOfRules(context, made);
  // Only the link goes to standard output, so that a script can capture it.
  print(made, () => `${made.url ?? made.urlPath}\n`);
  if (json) return;
  io.err(wrapForTerminal(`Share ${made.id} ends at ${made.expiresAt}. Its link is shown once.\n`));
  if (made.url === null)
    io.err(
      'No public gateway is known. Start an agent with --gateway-port, and open that path there.\n',
    );
}

async function list({ client, print }: Context): Promise<void> {
  const { shares } = await client.listShares();
  const rows = shares.map(({ id, path, createdBy, expiresAt, suspended }) => [
    id,
    path,
    createdBy,
    suspended ? `${expiresAt} (suspended)` : expiresAt,
  ]);
  const head = ['ID', 'PATH', 'BY', 'ENDS'];
  print({ shares }, () => (rows.length === 0 ? 'no shares\n' : tableOf(head, rows)));
}

async function remove({ client, args: [given = ''], print }: Context): Promise<void> {
  // A link is accepted too, because its id may be unknown. Its secret is not sent.
  const secret = shareSecret.exec(given)?.[0];
  const id = secret === undefined ? given : shareIdOf(hash('sha256', secret, 'hex'));
  const removed = await client.deleteShare({ id });
  print(removed, () => `share ${removed.id} of ${clean(removed.path)} has ended\n`);
}

export function addShareCommands(program: Command, act: Act): void {
  const shares = program
    .command('share')
    .description('make, list and end secret links that the public gateway serves');
  withSecretOption(shares.command('create', { isDefault: true }))
    .description("print a link to a file or folder as it is now; 'create' may be left out")
    .argument('<target>', "a CID, @NAME or a pin's name, optionally with a path")
    .addOption(
      new Option('--for <duration>', 'how long the link works, at most 366d')
        .argParser(lifetimeMs)
        .default(weekMs, '7d'),
    )
    .action(act(create));
  shares.command('ls').description('list the shares, newest first').action(act(list));
  shares
    .command('rm')
    .description('end a share at once, on every gateway')
    .argument('<id>', "its id from 'share ls', or its link")
    .action(act(remove));
}
