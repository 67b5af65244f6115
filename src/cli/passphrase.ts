/**
 * Reads the passphrase of a backup or its target. It is never an argument or a variable,
 * since other users can see those in the process list.
 */
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { type Command, Option } from 'commander';
import { asAgentError } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';
import { ExitError } from './exit-code.ts';
import type { Io } from './io.ts';
import { askUnseen } from './prompt.ts';

const bytesMin = 8;
const bytesMax = 64 * 1024;

export interface PassphraseOptions {
  readonly keyFile?: string;
  readonly askPassphrase?: boolean;
}

export const withPassphraseOptions = (command: Command, purpose: string): Command =>
  command
    .option('--key-file <file>', `${purpose} with this file's passphrase or random bytes`)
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

const printable = /^[\P{C}\t\r\n]+$/u;
const windows = new TextDecoder('windows-1252');

/** The words in UTF-8, UTF-16 with a byte order mark, or Windows-1252. Null for random bytes. */
function wordsIn(bytes: Buffer): string | null {
  if (isUtf8(bytes)) return bytes.toString();
  const wide = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)];
  const isMostlyAscii = 4 * bytes.filter((byte) => byte >= 0x80).length <= bytes.length;
  if (wide === undefined && !isMostlyAscii) return null;
  const text = (wide === undefined ? windows : new TextDecoder(wide)).decode(bytes);
  const isText = printable.test(text) && !text.includes('\ufffd');
  return isText ? normalised(Buffer.from(text)).toString() : null;
}

/**
 * The bytes that a passphrase may stand for. The first seals anything new. Releases up to 0.5 took
 * a file from Windows as it was, so the others are the ways in which Windows saves these words.
 */
export function spellingsOf(given: Uint8Array): [Uint8Array, ...Uint8Array[]] {
  const words = wordsIn(Buffer.from(given));
  if (words === null) return [given];
  const codePage = windows.decode(Uint8Array.from({ length: 256 }, (_, byte) => byte));
  const saved = [`${words}\r\n`, words].flatMap((text) => {
    const codes = [...text].map((character) => codePage.indexOf(character));
    const narrow = codes.includes(-1) ? [] : [normalised(Buffer.from(codes))];
    return [Buffer.from(`\ufeff${text}`, 'utf16le'), ...narrow];
  });
  const first = Buffer.from(words);
  const all = [first, Buffer.from(given), ...saved];
  return [
    first,
    ...all.filter((one, i) => i > 0 && !all.slice(0, i).some((other) => other.equals(one))),
  ];
}

/**
 * Repeats `work` with the next spelling while it is refused, so a wrong passphrase must change
 * nothing. If it can be refused for other reasons, `opens` chooses the spellings to try.
 */
export async function withSpellings<T, Given extends Uint8Array | undefined>(
  given: Given,
  work: (passphrase: Given | Uint8Array) => Promise<T>,
  opens?: (passphrase: Uint8Array) => Promise<boolean>,
): Promise<T> {
  if (given === undefined) return work(given);
  let refusal: unknown;
  for (const [i, spelling] of spellingsOf(given).entries())
    try {
      if (i === 0 || opens === undefined || (await opens(spelling))) return await work(spelling);
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'forbidden') throw thrown;
      refusal = thrown;
    }
  throw refusal;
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
  { keyFile, askPassphrase }: PassphraseOptions,
  io: Io,
  { isNew }: { readonly isNew: boolean },
): Promise<Uint8Array | undefined> {
  if (keyFile === undefined && askPassphrase !== true) return undefined;
  // The path is not quoted: the user may have given the passphrase in its place.
  const passphrase = normalised(
    keyFile !== undefined
      ? await readAll(createReadStream(keyFile), 'the file of --key-file')
      : await ask(io, isNew),
  );
  if (!isNew || passphrase.length >= bytesMin) return passphrase;
  throw new ExitError('usage', `the passphrase or key file must have at least ${bytesMin} bytes`);
}
