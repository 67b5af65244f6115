/**
 * Finds the update settings. An agent records where its own came from, so that `update` needs only
 * the data folder, and still sees later edits of the configuration file.
 */
import { rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import { updateFolder } from '#base/system/release.ts';
import { readStoredJson } from '#base/system/stored-file.ts';
import { loadUpdateConfig } from '#cluster/config/config.ts';
import type { UpdateConfig } from '#cluster/config/update-schema.ts';
import type { Io } from '../io.ts';

const originSchema = z.object({
  file: z.string().nullable(),
  env: z.record(z.string(), z.string()),
});

const originFile = (data: string): string => join(updateFolder(data), 'settings.json');

const updateVariables = (env: Io['env']): Io['env'] =>
  Object.fromEntries(
    Object.entries(env).filter(([name, set]) => name.startsWith('BELLWETHER_UPDATE_') && set),
  );

export async function recordSettings(data: string, file: unknown, io: Io): Promise<void> {
  const env = updateVariables(io.env);
  const origin = { file: typeof file === 'string' ? resolve(file) : null, env };
  const isEmpty = origin.file === null && Object.keys(env).length === 0;
  const path = originFile(data);
  const written = isEmpty ? rm(path, { force: true }) : writeDurably(path, JSON.stringify(origin));
  // A full disk must not stop the agent.
  await written.catch((error: Error) => io.err(`bellwether: ${error.message}\n`));
}

/** The command's variables come before the agent's; its `--config` replaces both of the agent's. */
export function updateSettings(data: string, file: string | null, env: Io['env']): UpdateConfig {
  const agent = file === null ? readStoredJson(originFile(data), originSchema) : null;
  const own = updateVariables(env);
  const namesSource = own.BELLWETHER_UPDATE_SOURCE_GIT ?? own.BELLWETHER_UPDATE_SOURCE_FILE;
  const inherited = Object.entries(agent?.env ?? {}).filter(
    ([name]) => namesSource === undefined || !name.includes('_SOURCE_'),
  );
  return loadUpdateConfig({
    file: file ?? agent?.file ?? null,
    env: { HOME: env.HOME, ...Object.fromEntries(inherited), ...own },
    flags: { data },
  });
}
