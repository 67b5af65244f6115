/**
 * Finds the machines that lack the engine or the IPFS daemons of the others, as after a join
 * without `--config`. Engines may be mixed on purpose, so any explicit mode counts as a choice.
 */

import type { Role } from '#base/wire/cluster/member.ts';
import { type Setup, setupSchema } from '#base/wire/cluster/setup.ts';
import type { Config } from './config.ts';
import type { Warning } from './warnings.ts';

const types = setupSchema.shape.modes.keyof().options;
const namedMax = 5;

export function setupOf({ content, daemons }: Pick<Config, 'content' | 'daemons'>): Setup {
  const modes = types.flatMap((type) => {
    const { mode, follow } = daemons[type] ?? {};
    // A follower of another cluster is no part of the fleet.
    return mode === undefined || follow !== undefined ? [] : [[type, mode]];
  });
  return {
    engine: content.engine,
    modes: Object.fromEntries(modes),
    isPrivate: daemons.ipfs?.privateNetwork === true,
    isLocal: daemons.ipfs?.network === 'local',
  };
}

const usedIn = ({ modes }: Setup): typeof types =>
  types.filter((type) => (modes[type] ?? 'off') !== 'off');

const stores = (role: Role): boolean => role === 'master' || role === 'worker';

function optionsText(type: (typeof types)[number], { modes, isPrivate, isLocal }: Setup): string {
  const options = [
    `mode: ${modes[type]}`,
    modes[type] === 'external' && 'url: URL',
    type === 'ipfs' && isPrivate && 'privateNetwork: true',
    type === 'ipfs' && isLocal && 'network: local',
  ];
  return `${type}: {${options.filter(Boolean).join(', ')}}`;
}

/** The lines of YAML that give a node what `usual` has; none if it lacks nothing. */
export function linesToAdd(role: Role, own: Setup, usual: Setup): string[] {
  if (!stores(role) || own.modes.ipfs === 'off') return [];
  const hasPeer = (own.modes.ipfs_cluster_service ?? own.modes.ipfs_cluster_follow) !== undefined;
  const lacking = usedIn(usual).filter((type) =>
    type === 'ipfs' ? own.modes.ipfs === undefined : !hasPeer,
  );
  if (lacking.length === 0) return [];
  return [
    ...(own.engine === usual.engine ? [] : [`content: {engine: ${usual.engine}}`]),
    `daemons: {${lacking.map((type) => optionsText(type, usual)).join(', ')}}`,
  ];
}

export interface MemberSetup {
  readonly name: string;
  readonly role: Role;
  readonly setup: Setup;
}

/** Compares each member with the daemons that at least half of the storing members have. */
export function setupWarnings(members: readonly MemberSetup[]): Warning[] {
  const storing = members.filter(({ role }) => stores(role));
  const [usual] = [...Map.groupBy(storing, ({ setup }) => JSON.stringify(setup)).values()]
    .flatMap((alike) => (2 * alike.length >= storing.length && alike[0]?.setup) || [])
    .sort((a, b) => usedIn(b).length - usedIn(a).length);
  if (usual === undefined) return [];
  const byLines = Map.groupBy(storing, ({ role, setup }) =>
    linesToAdd(role, setup, usual)
      .map((line) => `\`${line}\``)
      .join(' and '),
  );
  byLines.delete('');
  return [...byLines].map(([lines, lacking]) => {
    const names = lacking.slice(0, namedMax).map(({ name }) => name);
    if (lacking.length > namedMax) names.push('...');
    return {
      code: 'daemons-missing',
      detail: `the others' daemons are missing on ${names.join(', ')}`,
      remedy:
        `add ${lines} to the --config file there and restart the agent, ` +
        'or set those modes to off',
    };
  });
}
