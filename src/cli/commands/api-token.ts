/** The `api-token` and `audit` commands. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { firstAnswering } from '#api/client/connect.ts';
import { idInToken, type Scope, scopes } from '#base/wire/trust/api-token.ts';
import { idInAccessKey } from '#base/wire/trust/s3-key.ts';
import { changeText, outcomeText } from '#base/wording/audit-text.ts';
import { keyExamples, keyExports } from '#base/wording/s3-key-text.ts';
import type { AuditEntry } from '#cluster/access/api.ts';
import { isName } from '#content/ipld/name-reference.ts';
import type { Act, Context } from '../command.ts';
import { durationMsOrNever, nodeFlags, parseWholeNumber } from '../option-values.ts';
import { tableOf } from '../table.ts';
import { wrapForTerminal } from '../terminal.ts';

const pageLimit = 1000;
const lastDefault = 30;

function oneName(text: string, earlier: string | undefined): string {
  const name = text.replace(/^@/, '');
  if (earlier !== undefined && earlier !== name)
    throw new InvalidArgumentError('A token reaches one name or all. Make one for each name.');
  if (isName(name)) return name;
  throw new InvalidArgumentError('It takes a name without a path, such as @photos.');
}

/**
 * The example has a variable in place of the token, because standard error often ends up in a log.
 */
function exampleOf(url: string, name: string, scope: Scope): string {
  const curl = 'curl -fsS -H "Authorization: Bearer $BELLWETHER_TOKEN"';
  const writes = [
    `echo hello | bellwether put - @${name}/hello.txt --url ${url}`,
    `echo hello | ${curl} -T - '${url}/v1/names/${name}/files/hello.txt'`,
  ];
  const reads = [`bellwether ls @${name} --url ${url}`, `${curl} '${url}/v1/files/@${name}'`];
  const lines = (scope === 'write' ? [...writes, ...reads] : reads).map((line) => `  ${line}\n`);
  return `It reaches only @${name}. Export it as BELLWETHER_TOKEN, and try:\n${lines.join('')}`;
}

interface CreateOptions {
  readonly scope?: Scope;
  readonly s3?: true;
  readonly name?: string;
  readonly only?: string;
  readonly ttl?: number;
}

async function create({ client, io, options, print, json }: Context): Promise<void> {
  const { s3, scope = 'write', name, only, ttl } = options as CreateOptions;
  const ttlSeconds = ttl !== undefined && Number.isFinite(ttl) ? ttl / 1000 : undefined;
  const made = await client.createApiToken({ body: { scope, name, only, s3, ttlSeconds } });
  // Only the token goes to standard output, so that a script can capture it.
  print(made, () => (s3 ? keyExports(made) : `${made.token}\n`));
  const end = made.expiresAt === null ? 'never expires' : `expires at ${made.expiresAt}`;
  if (!json)
    io.err(
      wrapForTerminal(
        `API token ${made.id} has the scope ${scope} and ${end}. It is shown once.\n`,
      ),
    );
  if (!json && s3) io.err(keyExamples(made));
  else if (!json && only !== undefined) io.err(exampleOf(client.url, only, scope));
}

async function list({ client, print }: Context): Promise<void> {
  const { tokens } = await client.listApiTokens();
  const rows = tokens.map((token) => {
    const { id, name, scope, only, accessKeyId, state, createdAt, createdBy, expiresAt } = token;
    const reach = `${scope}${only ? ` @${only}` : ''}${accessKeyId ? ', S3' : ''}`;
    return [id, name, reach, state, createdAt, createdBy, expiresAt ?? 'never'];
  });
  const head = ['ID', 'NAME', 'SCOPE', 'STATE', 'CREATED', 'BY', 'EXPIRES'];
  print({ tokens }, () => (rows.length === 0 ? 'no API tokens\n' : tableOf(head, rows)));
}

async function revoke({ client, args: [id = ''], print }: Context): Promise<void> {
  // The token's text is accepted too, because the id of a leaked token may be unknown.
  const revoked = await client.revokeApiToken({ id: idInToken(id) ?? idInAccessKey(id) ?? id });
  print(revoked, () => `API token ${revoked.id} is revoked\n`);
}

function auditTable(entries: readonly AuditEntry[]): string {
  const rows = entries.map((entry) => {
    const { at, token, address, via, status } = entry;
    const by = token.name === null ? token.id : `${token.id} (${token.name})`;
    return [at, by, via ?? address, outcomeText(status), changeText(entry)];
  });
  return tableOf(['TIME', 'TOKEN', 'FROM', 'OUTCOME', 'CHANGE'], rows);
}

async function audit({ client: several, options, print }: Context): Promise<void> {
  const { by, node } = options as { by?: string; node?: string };
  const { after, last } = options as { after?: number; last?: number };
  // Each node numbers its own entries.
  const client = await firstAnswering(several);
  const kept = last ?? (after === undefined ? lastDefault : Number.POSITIVE_INFINITY);
  const isWanted = ({ token }: AuditEntry): boolean =>
    by === undefined || by === token.id || by === token.name;
  let entries: AuditEntry[] = [];
  let next = after ?? 0;
  for (let hasMore = true; hasMore;) {
    const page = await client.listAuditEntries({ after: next, limit: pageLimit, node });
    entries.push(...page.entries.filter(isWanted));
    entries = entries.slice(Math.max(0, entries.length - kept));
    [next, hasMore] = [page.next, page.entries.length === pageLimit];
  }
  print({ entries, next }, () => (entries.length === 0 ? 'no changes\n' : auditTable(entries)));
}

export function addApiTokenCommands(program: Command, act: Act): void {
  const tokens = program
    .command('api-token')
    .description('manage the scoped tokens that every node accepts');
  tokens
    .command('create')
    .description('create a token and print it; an admin token needs a master')
    .addOption(
      new Option('--scope <scope>', 'what it may do (default with --s3: write)').choices(scopes),
    )
    .option('--s3', 'print a key pair for clients of S3')
    .option('--only <@name>', 'reach only the files of this name, by their paths', oneName)
    .option('--name <name>', 'who or what uses it; shown in listings and the audit log')
    .option(
      '--ttl <duration>',
      'how long it lasts, such as 30d (default: never)',
      durationMsOrNever,
    )
    .hook('preAction', (command) => {
      const { scope, s3 } = command.opts<CreateOptions>();
      if (scope === undefined && !s3)
        command.error("error: required option '--scope <scope>' not specified");
    })
    .action(act(create));
  tokens.command('ls').description('list the tokens, newest first').action(act(list));
  tokens
    .command('revoke')
    .description('revoke a token on every node')
    .argument('<id>', "its id from 'api-token ls', the token itself, or its access key id")
    .action(act(revoke));
  program
    .command('audit')
    .description('show which token requested which change from this node')
    .option('--by <token>', "only one token's changes: its id or name, or node:NAME")
    .option(
      '-n, --last <count>',
      `how many (default: ${lastDefault}, or all with --after)`,
      parseWholeNumber,
    )
    .option('--after <seq>', 'only entries after this number', parseWholeNumber)
    .option(...nodeFlags)
    .action(act(audit));
}
