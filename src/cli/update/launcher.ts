/**
 * Runs before every command. If the data folder holds an automatically installed release, that
 * release takes over the command line. It does so before flags and configuration are validated,
 * because the release may know more of them than this program does.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { expandHome } from '#base/system/home.ts';
import { updateStateFile } from '#base/system/release.ts';
import type { Io } from '../io.ts';

async function dataInFile(file: string): Promise<unknown> {
  const [{ parseConfigYaml }, { legacyHookDecode }] = await Promise.all([
    import('#cluster/config/yaml.ts'),
    import('@exodus/bytes/encoding-lite.js'),
  ]);
  const { value } = parseConfigYaml(legacyHookDecode(readFileSync(file)));
  return (value as { data?: unknown } | null)?.data;
}

/** The data folder of a command line; null if it can't be told, which the command then reports. */
export async function dataFolderOf(words: string[], env: Io['env']): Promise<string | null> {
  const options = { data: { type: 'string' }, config: { type: 'string' } } as const;
  try {
    const { data, config } = parseArgs({ args: words, options, strict: false }).values;
    const named =
      data ??
      (env.BELLWETHER_DATA?.trimEnd() ||
        (typeof config === 'string' ? await dataInFile(expandHome(config, env)) : null));
    return resolve(expandHome(typeof named === 'string' ? named : '~/.bellwether', env));
  } catch {
    return null;
  }
}

/** Returns an exit code if the command must not go on. */
export async function launch(words: string[]): Promise<number | null> {
  const data = await dataFolderOf(words, process.env);
  if (data === null || !existsSync(join(data, 'node.json'))) return null;
  if (words[0] === 'update' && process.geteuid?.() === 0 && statSync(data).uid !== 0) {
    const { becomeOwner } = await import('./folder-owner.ts');
    becomeOwner(data);
  }
  if (!existsSync(updateStateFile(data))) return null;
  const { handOver } = await import('./hand-over.ts');
  return handOver(data, words);
}
