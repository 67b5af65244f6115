/** Prepares the folder of a Filecoin node, and builds the command line of Lotus or Forest. */
import { existsSync, statSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readStored } from '#base/system/stored-file.ts';
import type { DaemonContext, Launch } from '../api.ts';
import { CauseError } from '../cause.ts';
import { readRenewalNote } from './chain-store.ts';
import { checkedSource, flagsOfStart, readStartNote, type StartNote } from './first-start.ts';
import { forestConfig, programsIn } from './node-folder.ts';
import {
  argumentsOf,
  type Flags,
  lotusSettingsOf,
  type Program,
  type Settings,
} from './settings.ts';

export const programOf = (binary: string): Program =>
  basename(binary).startsWith('forest') ? 'forest' : 'lotus';

async function launchForest({ folder, ports }: DaemonContext, settings: Settings): Promise<Launch> {
  const config = join(folder, forestConfig);
  const entries = Object.entries({ 'client.data_dir': join(folder, 'data'), ...settings.file });
  const lines = entries.map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`);
  await writeFile(config, lines.join(''), { mode: 0o600 });
  const own = {
    config,
    'rpc-address': `127.0.0.1:${ports.rpc}`,
    'p2p-listen-address': `/ip4/0.0.0.0/tcp/${ports.p2p}`,
    'healthcheck-address': `127.0.0.1:${ports.health}`,
    'metrics-address': `127.0.0.1:${ports.metrics}`,
    'encrypt-keystore': false,
    'save-token': join(folder, 'token'),
    // Forest downloads only if it has no chain. Without a terminal it would otherwise exit.
    'auto-download-snapshot': true,
  };
  return { args: argumentsOf('forest', { ...own, ...settings.flags }), env: settings.env };
}

/** Which listen addresses a Lotus configuration file sets. Lotus comments its defaults out. */
function addressesIn(config: string): { readonly rpc: boolean; readonly p2p: boolean } {
  const text = readStored(config) ?? '';
  return {
    rpc: /^[^#\n]*\bListenAddress["']?\s*=/im.test(text),
    p2p: /^[^#\n]*\bListenAddresses["']?\s*=/im.test(text),
  };
}

/** `--api` and the variable override the file, so they are passed only where it sets no address. */
function launchLotus(context: DaemonContext, { env, flags }: Settings, isOwn: boolean): Launch {
  const { folder, ports, options } = context;
  const configured = addressesIn(String(flags.config ?? join(folder, 'config.toml')));
  const sets = (port: 'rpc' | 'p2p'): boolean =>
    !configured[port] && (isOwn || options.ports?.[port] !== undefined);
  const api = sets('rpc') && env.LOTUS_API_LISTENADDRESS === undefined ? { api: ports.rpc } : {};
  const p2p = { LOTUS_LIBP2P_LISTENADDRESSES: `/ip4/0.0.0.0/tcp/${ports.p2p}` };
  return {
    args: ['daemon', ...argumentsOf('lotus', { ...api, ...flags })],
    env: { LOTUS_PATH: folder, ...(sets('p2p') ? p2p : {}), ...env },
  };
}

/** Release 0.1.0 left no note. Its repos have a stock config.toml, written under umask 077. */
function isFromFirstRelease(folder: string): boolean {
  const config = join(folder, 'config.toml');
  const mode = statSync(config, { throwIfNoEntry: false })?.mode ?? 0;
  return (mode & 0o777) === 0o600 && !Object.values(addressesIn(config)).includes(true);
}

/**
 * A renewal's snapshot replaces any other, and Lotus must not remove the store that is set aside.
 */
function withRenewal(folder: string, flags: Flags): Flags {
  const renewal = readRenewalNote(folder);
  if (renewal === null || renewal.stage === 'ready') return flags;
  const others = Object.entries(flags).filter(([name]) => !name.startsWith('import-'));
  const own =
    renewal.stage === 'import' ? { 'import-snapshot': checkedSource(renewal.snapshot) } : {};
  return { ...Object.fromEntries(others), ...own, 'remove-existing-chain': false };
}

export async function prepareNode(context: DaemonContext): Promise<Launch> {
  const { folder, options, binary } = context;
  const program = programOf(binary);
  const given = lotusSettingsOf(program, options.settings);
  const held = programsIn(folder);
  if (program === 'forest' && held.join() === 'lotus')
    throw new CauseError(
      'bad-config',
      `${folder} is a Lotus repo, and ${binary} would overwrite its token; set ` +
        'daemons.lotus.binary to Lotus, or give Forest another daemons.lotus.folder',
    );
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const note: StartNote = readStartNote(folder) ?? {
    made: options.folder === undefined || !held.includes('lotus') || isFromFirstRelease(folder),
    done: [],
    pending: {},
  };
  // An import would set back the head of a chain, and a failing one would keep its node down.
  const hasChain = existsSync(join(folder, 'datastore/chain')) && !note.isAtGenesis;
  const keepsChain = hasChain && note.pending['import-snapshot'] === undefined;
  const snapshot = keepsChain || given.flags['import-chain'] ? undefined : options.snapshot;
  const flags = await flagsOfStart(folder, note, { 'import-snapshot': snapshot, ...given.flags });
  if (program === 'forest') return launchForest(context, { ...given, flags });
  return launchLotus(context, { ...given, flags: withRenewal(folder, flags) }, note.made);
}
