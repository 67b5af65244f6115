/** Finds what would keep the configured daemons from starting. It runs and changes nothing. */
import { basename } from 'node:path';
import { AgentError, errorText } from '#base/error.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import { readSecret } from './authorization.ts';
import { findBinary, programs } from './binaries.ts';
import { ownSettings } from './cluster/home.ts';
import { unknownSettings } from './cluster/known-settings.ts';
import { overriddenSettings } from './kubo/kubo-settings.ts';
import { modeOfRole } from './local-daemons.ts';
import { checkedSource } from './lotus/first-start.ts';
import { lotusSettingsOf } from './lotus/settings.ts';
import type { DaemonOptions, DaemonsOptions } from './options.ts';

type Env = Readonly<Record<string, string | undefined>>;

interface Checked {
  readonly daemons: DaemonsOptions;
  readonly role: Role | null;
  readonly workersMayLead: boolean;
}

function checkSettings(type: DaemonType, options: DaemonOptions): void {
  if (type.startsWith('ipfs_cluster_')) ownSettings({ options });
  // Forest takes every setting that Lotus does.
  const program = basename(options.binary ?? '') === 'lotus' ? 'lotus' : 'forest';
  if (type === 'lotus') lotusSettingsOf(program, options.settings);
}

function findingsOf(
  type: DaemonType,
  options: DaemonOptions,
  env: Env,
): { refusals: string[]; warnings: string[] } {
  const { mode, binary, follow, auth, tls, snapshot } = options;
  const failureOf = (key: string, check: () => unknown): string[] => {
    try {
      check();
      return [];
    } catch (thrown) {
      return [
        `daemons.${type}.${key}: ${errorText(thrown).replace(/^(daemons\S*|settings): /, '')}`,
      ];
    }
  };
  const ofProgram = failureOf(
    'binary',
    () => mode === 'external' || findBinary(programs[type], binary, env),
  );
  return {
    refusals: [
      ...(binary === undefined ? [] : ofProgram),
      ...failureOf('settings', () => checkSettings(type, options)),
      ...failureOf('follow.secretFile', () => follow?.secretFile && readSecret(follow.secretFile)),
      ...failureOf('tls.caFile', () => tls?.caFile && readSecret(tls.caFile)),
    ],
    // The file may be right: a program is installed later, a daemon writes its own token, and a
    // snapshot is deleted after its import.
    warnings: [
      ...(binary === undefined ? ofProgram : []),
      ...failureOf('auth.file', () => typeof auth === 'object' && readSecret(auth.file)),
      ...failureOf('snapshot', () => snapshot && checkedSource(snapshot)),
      ...(type === 'ipfs' ? overriddenSettings(options) : []),
      ...(type.startsWith('ipfs_cluster_') ? unknownSettings(options) : []),
    ],
  };
}

/** Returns warnings. Throws `bad-request` with all that a daemon's start would refuse. */
export function checkDaemons({ daemons, role, workersMayLead }: Checked, env: Env): string[] {
  const found = daemonTypes.flatMap((type) => {
    const options = daemons[type] ?? {};
    const { mode = 'off' } = options;
    const own = role === null ? mode : modeOfRole(type, mode, { role, workersMayLead });
    return own === 'off' ? [] : findingsOf(type, options, env);
  });
  const refusals = found.flatMap((one) => one.refusals);
  if (refusals.length > 0)
    throw new AgentError('bad-request', `configuration:\n  ${refusals.join('\n  ')}`);
  return found.flatMap((one) => one.warnings);
}
