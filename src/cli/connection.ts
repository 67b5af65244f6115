/**
 * The connection options of all commands that call an agent, and the reporting of results and
 * errors. The token comes from the flags, then the environment, then the local data folder. The
 * local token gives full control of the agent, so it is sent only to this machine. Reads work
 * without a token.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { asAgentError, errorText, systemCode } from '../base/error.ts';
import { usersAt } from '../daemons/port-table.ts';
import { type Client, createClient } from './client/client.ts';
import { isOwnUrl } from './client/is-loopback.ts';
import { ExitError, exitCodeOf, exitCodes } from './exit-code.ts';
import type { Io } from './io.ts';
import { clean } from './table.ts';

export const urlDefault = 'http://127.0.0.1:9099';
export const tokenFileName = 'http.token';

export interface ConnectionOptions {
  readonly json?: boolean;
  readonly url?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly data?: string;
}

export function withConnection(command: Command): Command {
  return command
    .option('--json', 'print the result as JSON')
    .option(
      '--url <url>',
      "URL of the agent's HTTP API (default: $BELLWETHER_URL, else port $BELLWETHER_HTTP_PORT or " +
        '9099 of this machine)',
    )
    .option('--token <token>', 'API token, required for changes ($BELLWETHER_TOKEN)')
    .option('--token-file <file>', 'file that holds the token')
    .option('--data <folder>', `data folder of the agent; its ${tokenFileName} holds the token`);
}

/** Files and secrets end with a newline, which a header cannot hold. Empty means no token. */
const tokenFrom = (text: string | undefined): string | null => text?.trim() || null;

/** Reads a token file. Returns null if it is missing and the user did not name it. */
function tokenIn(file: string, named: boolean): string | null {
  try {
    return tokenFrom(readFileSync(file, 'utf8'));
  } catch (cause) {
    if (!named && systemCode(cause) === 'ENOENT') return null;
    const why = errorText(cause);
    throw new ExitError('usage', `the token can't be read: ${why}`, { cause });
  }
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
  const given = tokenFrom(options.token);
  if (given !== null) return given;
  if (options.tokenFile !== undefined) return tokenIn(options.tokenFile, true);
  if (options.data !== undefined) return folderToken(url, options.data, true, io);
  const set = tokenFrom(io.env.BELLWETHER_TOKEN);
  if (set !== null) return set;
  if (!isOwnUrl(url)) return null;
  const folder = io.env.BELLWETHER_DATA || join(homedir(), '.bellwether');
  return folderToken(url, folder, false, io);
}

/** Kubernetes sets this variable to an address for a service of that name; only a port counts. */
const urlHere = ({ BELLWETHER_HTTP_PORT: port = '' }: Io['env']): string =>
  /^[1-9]\d*$/.test(port) ? `http://127.0.0.1:${port}` : urlDefault;

function urlOf(options: ConnectionOptions, env: Io['env']): string {
  const text = options.url ?? (env.BELLWETHER_URL || urlHere(env));
  const url = URL.parse(text);
  if (url === null || !['http:', 'https:'].includes(url.protocol))
    throw new ExitError('usage', `--url: got '${text}'. It takes a URL such as ${urlDefault}`);
  return url.href.replace(/\/$/, '');
}

export function clientOf(options: ConnectionOptions, io: Io): Client {
  const url = urlOf(options, io.env);
  return createClient(url, tokenOf(url, options, io));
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

/** Prints an error and returns its exit code. */
export function reportError(thrown: unknown, io: Io, json: boolean): number {
  const isExit = thrown instanceof ExitError;
  const error = isExit ? thrown : asAgentError(thrown);
  const exit = isExit ? exitCodes[thrown.exit] : exitCodeOf(asAgentError(thrown).code);
  const code = isExit ? thrown.exit.replaceAll(' ', '-') : asAgentError(thrown).code;
  const detail = `${error.message}${ownerText(thrown)}`;
  if (json) io.out(`${JSON.stringify({ ok: false, code, detail, exit })}\n`);
  io.err(`bellwether: ${detail.split('\n').map(clean).join('\n')}\n`);
  return exit;
}

interface Outcome {
  readonly value: object;
  readonly text: string;
  /** What is missing from a partial result; the command then exits with `not now`. */
  readonly lacks?: string | null;
}

/** Runs a command that manages its own client, and prints its result or error. */
export async function runAndReport(
  io: Io,
  exit: (code: number) => void,
  json: boolean,
  work: () => Promise<Outcome>,
): Promise<void> {
  try {
    const { value, text, lacks = null } = await work();
    const ending = exitCodes[lacks === null ? 'ok' : 'not now'];
    const failure = { ok: false, code: 'unavailable', detail: lacks, exit: ending };
    const head = lacks === null ? { ok: true } : failure;
    io.out(json ? `${JSON.stringify({ ...head, ...value })}\n` : text);
    if (lacks !== null) io.err(`bellwether: ${lacks}\n`);
    exit(ending);
  } catch (thrown) {
    exit(reportError(thrown, io, json));
  }
}
