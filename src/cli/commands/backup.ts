/**
 * The `backup` and `restore` commands. A backup gets its name only after it has been read back from
 * the disk. Verifying and restoring need no agent, and their code is loaded on demand.
 */

import { lstatSync, statSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { plural } from '../../base/words.ts';
import type { BackupInfo, ReadBackup, Restored } from '../../operations/recovery/restore.ts';
import { syncPath } from '../../system/durable-file.ts';
import { intoFile, writeAtomically } from '../atomic-output.ts';
import type { Run } from '../command.ts';
import { clientOf, runAndReport, withConnection } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { programText } from '../program-name.ts';

const loadRestore = () => import('../../operations/recovery/restore.ts');

function missingText({ pinsMissing }: BackupInfo): string {
  if (pinsMissing === null || pinsMissing.count === 0) return '';
  const { count, first } = pinsMissing;
  const more = count > first.length ? ', ...' : '';
  return `NOT in it: the blocks of ${plural(count, 'pin')}: ${first.join(', ')}${more}\n`;
}

function backupText(facts: BackupInfo): string {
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
    `log entry ${index}, ${plural(members, 'member')}, ${plural(pins, 'pin')}, ` +
    `catalog digest ${facts.digest}\n` +
    `${blocks}\n${missingText(facts)}${whole}`
  );
}

type Options = Readonly<Record<string, unknown>> & { readonly json?: boolean };

/** The path to write to. It must be a regular file or absent, since the backup replaces it. */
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

/** What the backup lacks that an earlier one may have, or null. */
function lackOf({ pinsMissing, linearizable }: BackupInfo): string | null {
  const { count } = pinsMissing ?? { count: 0 };
  if (count > 0) return `no member had all blocks of ${plural(count, 'pin')}; the rest is in it`;
  return linearizable ? null : 'no leader could be asked: it may lack what was written last';
}

/** Whether the earlier backup has what this one lacks. */
async function hasMore(earlier: string, { facts, missing }: ReadBackup): Promise<boolean> {
  if ((statSync(earlier, { throwIfNoEntry: false })?.size ?? 0) === 0) return false;
  const { readBackup } = await loadRestore();
  const before = await readBackup(earlier).catch(() => null);
  if (before === null) return true; // an unreadable file is not overwritten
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
    const { body } = await client.getBackup({ blocks: options.withBlocks === true || undefined });
    await intoFile(draft, body, 0o600);
    await syncPath(draft);
    const { readBackup } = await loadRestore();
    const made = await readBackup(draft);
    const { facts } = made;
    const lacks = lackOf(facts);
    // Keep the earlier backup: it may hold the only copy of what is missing.
    const isBeside = lacks !== null && (await hasMore(path, made));
    const to = isBeside ? `${path}.incomplete` : path;
    await rename(draft, to);
    await syncPath(dirname(to));
    return {
      value: { file: to, ...facts },
      text: `${to} was read back whole\n${backupText(facts)}`,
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
  return { value: { file, ...facts }, text: `${file} is whole\n${backupText(facts)}` };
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
    `${backupText(made)}\nnew cluster ${made.newClusterId}, epoch 1 (${made.newEpoch})\n` +
    keptText(made.pinsKept) +
    `start it: ${programText()} agent --role master --node-id ${made.name} --data ${made.data}\n` +
    'The others join it anew, with their blocks after `repair --as-new-node --force` on each; ' +
    'the old cluster is untouched and knows nothing of it.\n';
  return { value: made, text };
}

export function addBackupCommands(program: Command, io: Io, exit: Run): void {
  const backup = program
    .command('backup')
    .argument('<file>', 'file to write, or `verify` to check an existing backup')
    .argument('[backup-file]', 'the file to verify')
    .option(
      '--with-blocks',
      'include the blocks of all pins; the agent fetches those that it lacks',
    )
    .description('write and verify a consistent backup of a running cluster')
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
      await runAndReport(io, exit, options.json === true, work);
    });
  withConnection(backup);
  program
    .command('restore')
    .argument('<file>', 'a backup')
    .requiredOption(
      '--data <folder>',
      'a new or empty folder, or one reset by `repair --as-new-node`',
    )
    .option('--name <name>', 'name of the first master (default: the node that made the backup)')
    .option('--no-blocks', 'skip the blocks, if other nodes have them or space is short')
    .option('--json', 'print the result as JSON')
    .description('create the first master of a new cluster from a backup')
    .action((file: string, options: Options) =>
      runAndReport(io, exit, options.json === true, () => restore(file, options)),
    );
}
