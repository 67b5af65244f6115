/**
 * The connection options of all commands that call an agent, and the reporting of results and
 * errors. The token comes from the flags, then the environment, then the local data folder. The
 * local token gives full control of the agent, so it is sent only to this machine. The status
 * is readable without a token.
 */

import type { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import type { Command } from 'commander';
import { connect } from '#api/client/connect.ts';
import type { AddressOptions, Client } from '#api/client/index.ts';
import { certificatesIn, trustOf } from '#api/client/trust.ts';
import { asAgentError, type ErrorCode, errorText } from '#base/error.ts';
import { expandHome, homeFolder } from '#base/system/home.ts';
import { systemReason } from '#base/system-reason.ts';
import { isServiceLink } from '#cluster/config/as-typed.ts';
import { recordedAgentCertificates, recordedAgentUrl } from '#cluster/datadir/agent-url.ts';
import { usersAt } from '#daemons/port-table.ts';
import { explainFailure } from './client/failure.ts';
import { isOwnUrl } from './client/is-loopback.ts';
import { ExitError, exitCodeOf, exitCodes } from './exit-code.ts';
import type { Io } from './io.ts';
import { clean } from './table.ts';
import { wrapForTerminal, wrapText } from './terminal.ts';

export const urlDefault = 'http://127.0.0.1:9099';
export const tokenFileName = 'http.token';

export interface ConnectionOptions {
  readonly json?: boolean;
  readonly url?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly data?: string;
  readonly caFile?: string;
  /** Reads go on without a leader. */
  readonly stale?: boolean;
}

export function withConnection(command: Command): Command {
  return command
    .option('--json', 'print the result as JSON')
    .option(
      '--url <url>',
      "URL of the agent's HTTP API, or several with commas; the first that answers is " +
        'used (default: $BELLWETHER_URL, else that of the agent in --data or $BELLWETHER_DATA, ' +
        'else port $BELLWETHER_HTTP_PORT or 9099 of this machine)',
    )
    .option('--token <token>', 'API token, required for content and changes ($BELLWETHER_TOKEN)')
    .option('--token-file <file>', 'file with the token')
    .option('--data <folder>', 'data folder of the agent, with its token and URL')
    .option('--ca-file <file>', 'PEM file with the CAs to trust for https ($BELLWETHER_CA_FILE)');
}

/** Files and secrets end with a newline, which a header cannot hold. Empty means no token. */
function tokenFrom(text: string | undefined, source: string): string | null {
  const token = text?.trim() || null;
  if (token === null || /^[\t\x20-\x7e\xa0-\xff]+$/.test(token)) return token;
  throw new ExitError(
    'usage',
    `${source} holds more than a token; it takes one line of plain text`,
  );
}

/** Reads a file of CA certificates. `source` is the flag or variable that names it. */
function readCaFile(file: string, source: string): string[] {
  const refusal = (why: string, cause?: unknown): ExitError =>
    new ExitError('usage', `${source}: ${file} ${why}`, { cause });
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    throw refusal(`can't be read: ${systemReason(cause)}`, cause);
  }
  let found: X509Certificate[];
  try {
    found = certificatesIn(legacyHookDecode(bytes));
  } catch (cause) {
    throw refusal(`holds a damaged certificate: ${errorText(cause)}`, cause);
  }
  if (found.length === 0) throw refusal('holds no certificate in PEM format');
  return found.map(String);
}

/** Reads a token file. One that the user did not name counts as absent if it can't be read. */
function tokenIn(file: string, named: boolean): string | null {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    if (!named) return null;
    const why = `${file}: ${systemReason(cause)}`;
    throw new ExitError('usage', `the token can't be read: ${why}`, { cause });
  }
  return tokenFrom(legacyHookDecode(bytes), `the token file ${file}`);
}

/**
 * Reads the token in a data folder. While the agent is down, any local user could listen on its
 * port and collect the token. So it is sent only to a listener that belongs to root, this user, or
 * the owner of the folder or the file.
 */
export function folderToken(url: string, folder: string, named: boolean, io: Io): string | null {
  const file = join(folder, tokenFileName);
  const token = tokenIn(file, named);
  if (token === null || !isOwnUrl(url)) return token;
  const { port, protocol } = new URL(url);
  const owner = statSync(folder).uid;
  const at = Number(port) || (protocol === 'https:' ? 443 : 80);
  const trusted = [0, owner, statSync(file).uid, process.geteuid?.()];
  const stranger = usersAt(at).find((uid) => !trusted.includes(uid));
  if (stranger === undefined) return token;
  io.err(
    `bellwether: user ${stranger} listens on port ${at}, and ${folder} is user ${owner}'s: its ` +
      'token is not sent there\n',
  );
  return null;
}

function tokenOf(url: string, options: ConnectionOptions, io: Io): string | null {
  const given = tokenFrom(options.token, '--token');
  if (given !== null) return given;
  if (options.tokenFile !== undefined) return tokenIn(options.tokenFile, true);
  if (options.data !== undefined) return folderToken(url, options.data, true, io);
  const set = tokenFrom(io.env.BELLWETHER_TOKEN, 'BELLWETHER_TOKEN');
  if (set !== null) return set;
  if (!isOwnUrl(url)) return null;
  const folder = localFolder(options, io.env);
  return folder === null ? null : folderToken(url, folder, false, io);
}

const folderInEnv = (env: Io['env']): string | null =>
  env.BELLWETHER_DATA ? expandHome(env.BELLWETHER_DATA, env) : null;

/** The data folder of the agent that a command means on this machine. */
export function localFolder({ data }: ConnectionOptions, env: Io['env']): string | null {
  const home = homeFolder(env);
  return data ?? folderInEnv(env) ?? (home === null ? null : join(home, '.bellwether'));
}

/**
 * The URL that the agent of a data folder recorded. The folder's token goes there, so an address
 * that is not, or no longer, this machine's is replaced by loopback.
 */
function urlInFolder(folder: string | null | undefined): string | null {
  const url = folder ? recordedAgentUrl(folder) : null;
  if (url === null) return null;
  if (!isOwnUrl(url.origin)) url.hostname = '127.0.0.1';
  return url.origin;
}

function urlOfPort(env: Io['env']): string | null {
  const port = env.BELLWETHER_HTTP_PORT?.trim() ?? '';
  if (port === '' || port === '0' || isServiceLink(port)) return null;
  if (/^\d+$/.test(port) && Number(port) <= 65_535) return `http://127.0.0.1:${Number(port)}`;
  throw new ExitError('usage', `BELLWETHER_HTTP_PORT: got '${port}'. It takes a port, 0 to 65535`);
}

function urlsOf(options: ConnectionOptions, env: Io['env']): string[] {
  const text = options.url ?? (env.BELLWETHER_URL || null);
  if (text === null) {
    const url =
      urlInFolder(options.data) ??
      urlOfPort(env) ??
      (options.data ? null : urlInFolder(folderInEnv(env))) ??
      urlDefault;
    // The folder's record tells whether the agent on that port speaks TLS.
    const recorded = URL.parse(urlInFolder(localFolder(options, env)) ?? '');
    const isTls = recorded?.protocol === 'https:' && recorded.port === new URL(url).port;
    return [isTls ? url.replace(/^http:/, 'https:') : url];
  }
  const field = options.url === undefined ? 'BELLWETHER_URL' : '--url';
  return text.split(',').map((one) => {
    // HOST:PORT would parse as a URL with the scheme HOST.
    const url = URL.parse(/^(\[[\da-f:]+\]|[\w.-]+):\d+$/i.test(one) ? `http://${one}` : one);
    if (url !== null && ['http:', 'https:'].includes(url.protocol))
      return url.href.replace(/\/$/, '');
    throw new ExitError('usage', `${field}: got '${one}'. It takes a URL such as ${urlDefault}`);
  });
}

/** The certificates of `--ca-file` or its variable; null if there is neither. */
export function caOf(options: ConnectionOptions, io: Io): string[] | null {
  const caFile = options.caFile ?? expandHome(io.env.BELLWETHER_CA_FILE ?? '', io.env);
  const source = options.caFile === undefined ? 'BELLWETHER_CA_FILE' : '--ca-file';
  return caFile === '' ? null : readCaFile(caFile, source);
}

export function clientOf(options: ConnectionOptions, io: Io): Client {
  const ca = caOf(options, io);
  function addressOf(url: string): AddressOptions {
    const token = tokenOf(url, options, io);
    if (!url.startsWith('https:')) return { url, token };
    const folder = isOwnUrl(url) ? localFolder(options, io.env) : null;
    return { url, token, tls: trustOf(ca, folder && recordedAgentCertificates(folder)) };
  }
  return connect(urlsOf(options, io.env).map(addressOf), { stale: options.stale });
}

export async function withAgentClient<T>(
  options: ConnectionOptions,
  io: Io,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const client = clientOf(options, io);
  return work(client).finally(() => client.close());
}

/** Names the owner of a file that this user may not access, as a start with sudo leaves them. */
function ownerText(thrown: unknown): string {
  if (!(thrown instanceof Error)) return '';
  const isDenied = 'code' in thrown && thrown.code === 'EACCES' && 'path' in thrown;
  if (!isDenied) return ownerText(thrown.cause);
  const path = String(thrown.path);
  const seen = [path, dirname(path)].find((each) => existsSync(each));
  const own = process.geteuid?.();
  const owner = seen === undefined ? own : statSync(seen).uid;
  if (owner === own) return '';
  return (
    `; ${seen} belongs to user ${owner}, this is user ${own}: run it as that user, or chown -R ` +
    "the data folder if it is to be this one's"
  );
}

/** The message of an error; a bare system error becomes its path and the reason. */
function messageOf(thrown: unknown): string {
  const isSystem = thrown instanceof Error && 'syscall' in thrown && 'path' in thrown;
  return isSystem ? `${thrown.path}: ${systemReason(thrown)}` : asAgentError(thrown).message;
}

/** Prints an error and returns its exit code. `reword` changes only the text for a person. */
export function reportError(
  error: unknown,
  io: Io,
  json: boolean,
  reword = (detail: string): string => detail,
): number {
  const thrown = explainFailure(error);
  const isExit = thrown instanceof ExitError;
  const exit = isExit ? exitCodes[thrown.exit] : exitCodeOf(asAgentError(thrown).code);
  const code = isExit ? thrown.exit.replaceAll(' ', '-') : asAgentError(thrown).code;
  const detail = `${messageOf(thrown)}${ownerText(thrown)}`;
  if (json) io.out(`${JSON.stringify({ ok: false, code, detail, exit })}\n`);
  const text = `bellwether: ${reword(detail).split('\n').map(clean).join('\n')}\n`;
  io.err(io.watched ? wrapText(text) : text);
  return exit;
}

export interface CommandOutcome {
  readonly value: object;
  readonly text: string;
  /** Whether the text has a format, whose lines must not be broken. */
  readonly isData?: boolean;
  /** What is missing from a partial result; the command then exits with `not now`. */
  readonly lacks?: string | null;
  /** Gives a partial result another exit code. */
  readonly code?: ErrorCode;
}

/** Runs a command that manages its own client, and prints its result or error. */
export async function runAndReport(
  io: Io,
  exit: (code: number) => void,
  { json = false }: Pick<ConnectionOptions, 'json'>,
  work: () => Promise<CommandOutcome>,
): Promise<void> {
  try {
    const { value, text, isData, lacks = null, code = 'unavailable' } = await work();
    const shown = isData ? text : wrapForTerminal(text);
    const ending = lacks === null ? exitCodes.ok : exitCodeOf(code);
    const failure = { ok: false, code, detail: lacks, exit: ending };
    const head = lacks === null ? { ok: true } : failure;
    io.out(json ? `${JSON.stringify({ ...head, ...value })}\n` : shown);
    if (lacks !== null) io.err(`bellwether: ${lacks}\n`);
    exit(ending);
  } catch (thrown) {
    exit(reportError(thrown, io, json));
  }
}

/** Reports how the work ended, and ends the process: library threads and sockets may linger. */
export async function runAndExit(
  io: Io,
  exit: (code: number) => void,
  json: boolean,
  work: Promise<number>,
): Promise<void> {
  const code = await work.catch((thrown: unknown) => reportError(thrown, io, json));
  exit(code);
  setImmediate(() => process.exit(code));
}
