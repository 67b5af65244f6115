/**
 * Foreign bytes at every decoder. Each input is taken or refused with an error that tells in a few
 * words what is wrong; nothing else is thrown, none costs more time or memory than its length
 * allows, and nothing of them is kept. First come the inputs of `test/corpus`, then changed ones.
 */
import { readdirSync } from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import { usesMin } from '#base/wire/encoding/hot-schema.ts';
import { CauseError } from '#daemons/cause.ts';
import { fuzzInputs, testSeed } from '../seed.ts';
import { corpusFolder, type Kept, lineOf, readCorpus } from './decoders/corpus.ts';
import { excessOf, heldBytes } from './decoders/cost.ts';
import type { Decode, Decoders } from './decoders/decoder.ts';
import { fromDaemons } from './decoders/from-daemons.ts';
import { fromFiles, openFileDecoders } from './decoders/from-files.ts';
import { fromPeers, slowFromPeers } from './decoders/from-peers.ts';
import { fromPeople, openRequestDecoder } from './decoders/from-people.ts';
import { createMutator } from './decoders/mutate.ts';
import { recordedFor } from './decoders/recorded.ts';

const inputs = fuzzInputs(300);
const messageCharactersMax = 1000;
const timeout = 900_000 + inputs * 100;
/** What one turn of the event loop used is held until it ends. */
const turnEvery = 50;
/** Of so many more inputs it is looked whether anything of them is left. */
const growthShare = 1 / 4;
/** What caches of names and compiled code may still grow by, of all decoders together. */
const growthBytesMax = 2 * 1024 * 1024;
/** What Node opens for itself when it first needs it. */
const ownFilesMax = 2;

const files = openFileDecoders();
const requests = openRequestDecoder();
afterAll(async () => {
  files.remove();
  await requests.close();
});

interface Subject {
  readonly name: string;
  readonly decode: Decode;
  /** Inputs that it gets: fewer where each takes a file, a database or a server. */
  readonly count: number;
}

const subjects = (decoders: Decoders, share: number): Subject[] =>
  Object.entries(decoders).map(([name, decode]) => {
    return { name, decode, count: Math.ceil(inputs * share) };
  });

const all = [
  ...subjects({ ...fromPeers, ...fromFiles, ...fromDaemons, ...fromPeople }, 1),
  ...subjects({ ...slowFromPeers(), ...files.decoders, ...requests.decoders }, 1 / 20),
];

/** Inputs that are hard on any decoder. */
const hard = readCorpus('every-decoder');

const keptFor = (name: string): Kept[] => [
  ...recordedFor(name).map((bytes) => ({ bytes, valid: true })),
  ...readCorpus(name),
];

/** Only these tell whoever sent the bytes, or has them on the disk, what is wrong with them. */
const isRefusal = (thrown: unknown): thrown is Error =>
  thrown instanceof CauseError || (thrown instanceof AgentError && thrown.code !== 'internal');

/** Whether the decoder took the input; throws where it did neither that nor refused it. */
async function feed({ name, decode }: Subject, bytes: Uint8Array): Promise<boolean> {
  let taken = true;
  const fault = (what: string, cause?: unknown): Error => {
    const keep = `to keep this input, add a line to test/corpus/${name}.txt:\n${lineOf(bytes)}\n`;
    return new Error(`${name}: ${what}\n${keep}`, { cause });
  };
  const work = async (): Promise<void> => {
    try {
      await decode(new Uint8Array(bytes));
    } catch (thrown) {
      taken = false;
      if (!isRefusal(thrown)) throw fault(`threw ${thrown}`.slice(0, 300), thrown);
      if (thrown.message.length > messageCharactersMax) throw fault('refused at length', thrown);
    }
  };
  const excess = await excessOf(work, bytes.length);
  if (excess !== null) throw fault(excess);
  return taken;
}

const openFiles = (): number => readdirSync('/dev/fd').length;

async function fuzz(subject: Subject, from: number, to: number): Promise<void> {
  const mutate = createMutator(keptFor(subject.name).map(({ bytes }) => bytes));
  for (let i = from; i < to; i++) {
    await feed(subject, mutate(createPrng(testSeed + i)));
    if (i % turnEvery === 0) await turn();
  }
}

// A schema is compiled once in a process. That is no cost of the input that happens to come then.
beforeAll(async () => {
  for (const [name, decode] of Object.entries(fromPeers))
    for (const { bytes } of keptFor(name).filter(({ valid }) => valid))
      for (let use = 0; use < usesMin; use++) await decode(new Uint8Array(bytes));
}, timeout);

describe.each(all)('$name', { timeout }, (subject) => {
  test('accepts the valid inputs of its corpus, and survives the others', async () => {
    const kept = keptFor(subject.name);
    expect(kept.filter(({ valid }) => valid)).not.toEqual([]);
    for (const { bytes, valid } of [...kept, ...hard])
      if (!(await feed(subject, bytes)) && valid) expect(lineOf(bytes)).toBe('taken');
  });

  test(`bears ${subject.count} changed inputs`, async () => {
    const before = openFiles();
    await fuzz(subject, 0, subject.count);
    await expect.poll(openFiles).toBeLessThanOrEqual(before + ownFilesMax);
  });
});

test('every file of the corpus belongs to a decoder', () => {
  const names = readdirSync(corpusFolder).map((file) => file.replace('.txt', ''));
  const known = new Set(['every-decoder', ...all.map(({ name }) => name)]);
  expect(names.filter((name) => !known.has(name))).toEqual([]);
});

test('decoding leaks no memory', { timeout }, async () => {
  const grownBy = async (some: readonly Subject[]): Promise<number> => {
    const before = await heldBytes();
    for (const one of some) await fuzz(one, one.count, one.count * (1 + growthShare));
    return (await heldBytes()) - before;
  };
  // What grows for ever does so each time; caches and compiled code don't.
  for (let tries = 0; tries < 4; tries++) if ((await grownBy(all)) <= growthBytesMax) return;
  const growths: { name: string; bytes: number }[] = [];
  for (const one of all) growths.push({ name: one.name, bytes: await grownBy([one]) });
  expect(growths.sort((a, b) => b.bytes - a.bytes).slice(0, 5)).toBe('no growth');
});
