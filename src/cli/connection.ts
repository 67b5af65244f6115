/**
 * The options that every command against a running agent takes, and the client they make. The token
 * is looked for where it was named, then in the environment. For a call to this machine it is then
 * the one in its agent's data folder; nobody else gets that, since it is all that is needed to
 * command the agent. Reads go on without one.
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
    .option('--json', 'answer as JSON')
    .option(
      '--url <url>',
      "the agent's status port (default: $BELLWETHER_URL, else the port $BELLWETHER_HTTP_PORT or " +
        '9099 of this machine)',
    )
    .option('--token <token>', 'its token, for whatever changes something ($BELLWETHER_TOKEN)')
    .option('--token-file <file>', 'file that holds the token')
    .option('--data <folder>', `data folder of the agent; its ${tokenFileName} holds the token`);
}

/** Files and secrets end with a newline, which no header takes. An empty token is none. */
const tokenFrom = (text: string | undefined): string | null => text?.trim() || null;

/** The token in a file; null if a file that nobody named is not there. */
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
 * The token in an agent's folder. While the agent is down any user may listen at its port, and who
 * gets the token there can command the agent later: it goes to whoever has the folder or the file,
 * to root and to this user alone.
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

/** The variable that gives the agent its port; an address in it is Kubernetes' and no port. */
const urlHere = ({ BELLWETHER_HTTP_PORT: port = '' }: Io['env']): string =>
  /^[1-9]\d*$/.test(port) ? `http://127.0.0.1:${port}` : urlDefault;

function urlOf(options: ConnectionOptions, env: Io['env']): string {
  const text = options.url ?? (env.BELLWETHER_URL || urlHere(env));
  const url = URL.parse(text);
  if (url === null || !['http:', 'https:'].includes(url.protocol))
    throw new ExitError('usage', `--url: got '${text}'. It takes an URL such as ${urlDefault}`);
  return url.href.replace(/\/$/, '');
}

export function clientOf(options: ConnectionOptions, io: Io): Client {
  const url = urlOf(options, io.env);
  return createClient(url, tokenOf(url, options, io));
}

/** Whose the file is that this user may not use: one start with sudo leaves such files behind. */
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

/** Tells an error in one line and answers with the exit code for it. */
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
  /** What could not be had for it now: the command is done and ends as one to be repeated. */
  readonly lacks?: string | null;
}

/** Runs a command of its own kind and tells its result, or its error, as all commands do. */
export async function told(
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
