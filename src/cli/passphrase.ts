/**
 * Reads the passphrase of a backup or its target. It is never an argument or a variable,
 * since other users can see those in the process list.
 */
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { type Command, Option } from 'commander';
import { systemReason } from '../base/system-reason.ts';
import { ExitError } from './exit-code.ts';
import type { Io } from './io.ts';
import { askUnseen } from './prompt.ts';

const bytesMin = 8;
const bytesMax = 64 * 1024;

export const withPassphraseOptions = (command: Command, purpose: string): Command =>
  command
    .option('--key-file <file>', `${purpose} with the passphrase or the random bytes in this file`)
    .addOption(
      new Option(
        '--ask-passphrase',
        `${purpose} with a passphrase from the terminal or standard input`,
      ).conflicts('keyFile'),
    );

/** A passphrase is the same whether it is typed, piped, or saved with a final newline. */
export function normalised(bytes: Buffer): Buffer {
  if (!isUtf8(bytes)) return bytes;
  return Buffer.from(
    bytes
      .toString()
      .replace(/^\ufeff|\r?\n$/g, '')
      .normalize('NFC'),
  );
}

async function readAll(source: Readable, what: string): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of source) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > bytesMax) break;
    }
  } catch (cause) {
    throw new ExitError('usage', `${what} can't be read: ${systemReason(cause)}`, { cause });
  }
  if (bytes.length <= bytesMax) return bytes;
  throw new ExitError('usage', `${what} has more than ${bytesMax} bytes, so it is no passphrase`);
}

async function ask(io: Io, isNew: boolean): Promise<Buffer> {
  if (!process.stdin.isTTY) return readAll(process.stdin, 'standard input');
  const questions = ['Passphrase of the backup: ', ...(isNew ? ['The same again: '] : [])];
  const answers = await askUnseen(io, questions);
  if (answers.length < questions.length) throw new ExitError('usage', 'no passphrase was typed');
  if (new Set(answers).size > 1) throw new ExitError('usage', 'the two passphrases differ');
  return Buffer.from(answers[0] ?? '');
}

/** undefined if the options give none. A new one is typed twice, and has a minimum length. */
export async function passphraseOf(
  { keyFile, askPassphrase }: Readonly<Record<string, unknown>>,
  io: Io,
  { isNew }: { readonly isNew: boolean },
): Promise<Uint8Array | undefined> {
  if (keyFile === undefined && askPassphrase !== true) return undefined;
  // The path is not quoted: the user may have given the passphrase in its place.
  const passphrase = normalised(
    typeof keyFile === 'string'
      ? await readAll(createReadStream(keyFile), 'the file of --key-file')
      : await ask(io, isNew),
  );
  if (!isNew || passphrase.length >= bytesMin) return passphrase;
  throw new ExitError('usage', `the passphrase or key file must have at least ${bytesMin} bytes`);
}
