/**
 * `backup` and `restore`. A backup counts as made when it was read back from the disk: until then
 * it has another name. Verifying and restoring need no agent; their code is loaded when asked for.
 */
import { lstatSync, statSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import type { BackupInfo, ReadBackup, Restored } from '../../operations/recovery/restore.ts';
import { syncPath } from '../../system/durable-file.ts';
import { intoFile, writeAtomically } from '../atomic-output.ts';
import type { Run } from '../command.ts';
import { clientOf, told, withConnection } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { programText } from '../program-name.ts';

const loadRestore = () => import('../../operations/recovery/restore.ts');

function missingText({ pinsMissing }: BackupInfo): string {
  if (pinsMissing === null || pinsMissing.count === 0) return '';
  const { count, first } = pinsMissing;
  const more = count > first.length ? ', ...' : '';
  return `NOT in it: the blocks of ${count} pins: ${first.join(', ')}${more}\n`;
}

function factsText(facts: BackupInfo): string {
  const { createdAt, clusterId, epochNumber, epoch, index, pins, members } = facts;
  const whole = facts.linearizable
    ? ''
    : 'No leader could be asked: writes acknowledged elsewhere may be missing.\n';
  const blocks =
    facts.blocks === null
      ? 'without blocks'
      : `${facts.blocks} blocks of ${facts.blockBytes} bytes, of ${facts.pinsWithBlocks} pins`;
  return (
    `cluster ${clusterId}, epoch ${epochNumber} (${epoch}), made ${createdAt} by ${facts.node}\n` +
    `log entry ${index}, ${members} members, ${pins} pins, catalog digest ${facts.digest}\n` +
    `${blocks}\n${missingText(facts)}${whole}`
  );
}

type Options = Readonly<Record<string, unknown>> & { readonly json?: boolean };

/** The path to write to. Whatever else has that name would be replaced by the backup. */
function targetOf(file: string): string {
  const path = resolve(file);
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
    throw new ExitError(
      'usage',
      `${path} is a folder: name the file to write, as ${join(path, 'cluster.backup')}`,
    );
  const isFile = lstatSync(path, { throwIfNoEntry: false })?.isFile() ?? true;
  if (file !== '-' && isFile) return path;
  throw new ExitError(
    'usage',
    `${file}: a backup is read back after it was written, so it needs an ordinary file, no pipe, ` +
      'device or link: name one, as cluster.backup, and send that on',
  );
}

/** What a backup lacks that an earlier one may have; null: nothing. */
function lackOf({ pinsMissing, linearizable }: BackupInfo): string | null {
  const { count } = pinsMissing ?? { count: 0 };
  if (count > 0) return `no member had all blocks of ${count} pins; the rest is in it`;
  return linearizable ? null : 'no leader could be asked: it may lack what was written last';
}

/** Whether the earlier backup has what this one lacks. */
async function hasMore(earlier: string, { facts, missing }: ReadBackup): Promise<boolean> {
  if ((statSync(earlier, { throwIfNoEntry: false })?.size ?? 0) === 0) return false;
  const { readBackup } = await loadRestore();
  const before = await readBackup(earlier).catch(() => null);
  if (before === null) return true; // whatever it is, it is not this one's to replace
  const { epoch, index } = before.facts;
  const isContained = epoch === facts.epoch && index <= facts.index;
  if (!facts.linearizable && !isContained) return true;
  const whole = new Set(before.whole);
  return missing === null ? whole.size > 0 : missing.some((cid) => whole.has(cid));
}

async function makeBackup(file: string, options: Options, io: Io) {
  const path = targetOf(file);
  const client = clientOf(options, io);
  const make = async (draft: string) => {
    const { body } = await client.open('/v1/backup', {
      query: { blocks: options.withBlocks === true ? 'true' : undefined },
    });
    await intoFile(draft, body, 0o600);
    await syncPath(draft);
    const { readBackup } = await loadRestore();
    const made = await readBackup(draft);
    const { facts } = made;
    const lacks = lackOf(facts);
    // The earlier one stays: it may be the only place where that still is.
    const isBeside = lacks !== null && (await hasMore(path, made));
    const to = isBeside ? `${path}.incomplete` : path;
    await rename(draft, to);
    await syncPath(dirname(to));
    return {
      value: { file: to, ...facts },
      text: `${to} was read back whole\n${factsText(facts)}`,
      lacks: isBeside ? `${lacks}. ${path} stays as it was` : lacks,
    };
  };
  try {
    return await writeAtomically(path, make);
  } finally {
    await client.close();
  }
}

async function verify(file: string) {
  const { verifyBackup } = await loadRestore();
  const facts = await verifyBackup(resolve(file));
  return { value: { file, ...facts }, text: `${file} is whole\n${factsText(facts)}` };
}

function keptText({ count, until }: Restored['pinsKept']): string {
  if (count === 0) return '';
  return (
    `${count} pins that end before ${until} stay until then: one may have been prolonged since ` +
    'the backup. Prolong again what is to stay longer.\n'
  );
}

async function restore(file: string, options: Options) {
  const { restoreBackup } = await loadRestore();
  const made = await restoreBackup({
    file: resolve(file),
    data: String(options.data),
    name: typeof options.name === 'string' ? options.name : null,
    withBlocks: options.blocks !== false,
    wallMs: Date.now(),
  });
  const text =
    `${made.data} holds the first master of a new cluster and was read back whole\n` +
    `${factsText(made)}\nnew cluster ${made.newClusterId}, epoch 1 (${made.newEpoch})\n` +
    keptText(made.pinsKept) +
    `start it: ${programText()} agent --role master --node-id ${made.name} --data ${made.data}\n` +
    'The others join it anew, with their blocks after `repair --as-new-node --force` on each; ' +
    'the old cluster is untouched and knows nothing of it.\n';
  return { value: made, text };
}

export function addBackupCommands(program: Command, io: Io, exit: Run): void {
  const backup = program
    .command('backup')
    .argument('<file>', 'where to, or `verify FILE` for one that exists')
    .argument('[other]', 'the file to verify')
    .option('--with-blocks', 'also the blocks of all pins; that agent fetches what it lacks')
    .description('a consistent backup of a running cluster, read back after it was written')
    .action(async (file: string, other: string | undefined, options: Options) => {
      const work = async () => {
        if (file === 'verify' && other !== undefined) return verify(other);
        if (file !== 'verify' && other === undefined) return makeBackup(file, options, io);
        throw new ExitError(
          'usage',
          `backup: got '${[file, other].join(' ').trimEnd()}'. It takes FILE to make a backup, ` +
            'or verify FILE to read one back (./verify is a file of that name)',
        );
      };
      await told(io, exit, options.json === true, work);
    });
  withConnection(backup);
  program
    .command('restore')
    .argument('<file>', 'a backup')
    .requiredOption(
      '--data <folder>',
      'folder to make, an empty one, or one whose node gave up its key',
    )
    .option('--name <name>', 'name of the first master (default: the node that made the backup)')
    .option('--no-blocks', 'leaves its blocks out, where the others have them or there is no room')
    .option('--json', 'answer as JSON')
    .description('makes the first master of a new cluster out of a backup')
    .action((file: string, options: Options) =>
      told(io, exit, options.json === true, () => restore(file, options)),
    );
}
