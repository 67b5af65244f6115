/**
 * The `support-bundle` command. It collects what an agent's API shows, and reads no key file and no
 * content. Anything that looks like a secret is removed as well, since daemons may log one.
 */
import { createWriteStream, existsSync } from 'node:fs';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import type { Command } from 'commander';
import { errorText } from '#base/error.ts';
import { writeTar } from '#content/ipld/tar-folder.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';

const sources = {
  'status.json': '/status',
  'settings.json': '/v1/settings',
  'alerts.json': '/v1/alerts',
  'events.json': '/v1/events?last=1000&limit=1000',
  'daemons.json': '/v1/daemons',
  'why-leader.json': '/v1/why/leader',
  'indexing.json': '/v1/indexing',
  'tasks.json': '/v1/tasks',
  'loops.json': '/v1/loops',
  'metrics.txt': '/metrics',
};

const secretName = '(?:secret|token|password|passwd|api[_-]?key|credentials?)\\w{0,20}';
/** A log line in JSON has its quotes escaped. */
const quote = '(?:\\\\?")?';

const secrets: readonly RegExp[] = [
  // Network keys and cluster secrets; JSON web tokens; libp2p private keys.
  /\b[0-9a-f]{64,}\b|\beyJ[\w-]+\.[\w-]+\.[\w-]+|\bCA[AE]S[\w+/]{60,}=*/gi,
  /\bbw(at|sh)_\w+/g,
  /(?<=:\/\/)[^\s/@"]+(?=@)/g,
  /(?<=\b(?:Bearer|Basic) )[\w+/.=-]{8,}/g,
  new RegExp(`(?<=${secretName}${quote} ?[=:] ?${quote})[^\\s"\\\\,&{}[\\]]{6,}`, 'gi'),
];

export const textWithoutSecrets = (text: string): string =>
  secrets.reduce((cleaned, pattern) => cleaned.replace(pattern, 'REMOVED'), text);

async function collect({ client, options, print }: Context): Promise<void> {
  const stamp = new Date().toISOString().replace(/[-:]|\..*/g, '');
  const target = (options.output as string | undefined) ?? `bellwether-support-${stamp}.tar.gz`;
  if (existsSync(target))
    throw new ExitError('failure', `${target} already exists; give another name with --output`);
  const { daemons } = await client.listDaemons();
  const logs = daemons
    .filter(({ mode }) => mode === 'managed')
    .map(({ type }) => [`${type}-log.json`, `/v1/daemons/${type}/logs?lines=1000`] as const);
  const files = new Map<string, Buffer>();
  const missing: string[] = [];
  for (const [name, path] of [...Object.entries(sources), ...logs])
    try {
      const answer = await client.download(path);
      files.set(name, Buffer.from(textWithoutSecrets(await answer.text())));
    } catch (thrown) {
      missing.push(textWithoutSecrets(`${name}: ${errorText(thrown)}`));
    }
  if (missing.length > 0) files.set('missing.txt', Buffer.from(`${missing.join('\n')}\n`));
  const items = [...files].map(([path, { length }]) => ({
    path,
    type: 'file' as const,
    bytes: length,
  }));
  const archive = writeTar(items, ({ path }) => Readable.from([files.get(path)]));
  await pipeline(archive, createGzip(), createWriteStream(target, { flags: 'wx', mode: 0o600 }));
  print({ path: target, files: [...files.keys()], missing }, () => {
    const gaps = missing.length === 0 ? '' : `; ${missing.length} could not be read`;
    return `${target}: ${files.size} files${gaps}\nIt names your nodes, addresses and some CIDs.\n`;
  });
}

export function addSupportBundleCommand(program: Command, act: Act): void {
  program
    .command('support-bundle')
    .description("save the agent's status, settings, events and daemon logs, without secrets")
    .option('-o, --output <file>', 'the archive to write (default: bellwether-support-TIME.tar.gz)')
    .action(act(collect));
}
