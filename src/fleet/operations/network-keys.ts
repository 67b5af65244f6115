/**
 * Rotates the private network's key while the cluster runs. Every member accepts the new key before
 * any sends it, and the old key is dropped only after every member sends the new one. Members
 * report their progress in signed gossip, and only once the key is on their disk. So a report stays
 * true however old it is, on whichever node it is read. ipfs-cluster's secret follows the key.
 */

import { randomBytes } from 'node:crypto';
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { timeText } from '#base/system/time-text.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { keyRandomBytes, markedKey } from '#base/wire/trust/key-marks.ts';
import { networkKeyFingerprint } from '#base/wire/trust/network-key.ts';
import type { NetworkKeyRecord } from '#cluster/catalog/members/query-identity.ts';
import type { MemberHealth } from '#cluster/health/api.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { KeyRing } from '#cluster/trust/network-key-ring.ts';
import type { NetworkKeyFollower, NetworkKeyOperations, NetworkKeysState } from './api.ts';
import { removalOwner } from './removal-rotation.ts';

export interface NetworkKeysDeps {
  readonly clusterId: string;
  readonly ring: KeyRing;
  readonly members: () => readonly { readonly name: string; readonly peerId: PeerId }[];
  readonly healthOf: (peer: PeerId) => Pick<MemberHealth, 'state' | 'record'>;
  /** The former member that was removed last, or null. */
  readonly lastRemoved: () => PeerId | null;
  readonly query: CatalogQuery;
  /** Resolves once the catalog and the key ring reflect every acknowledged write. */
  readonly catchUp: () => Promise<void>;
  /** Throws when it was refused. */
  readonly commit: (command: Command) => Promise<void>;
  /** This node leads, may act, and nothing is paused. */
  readonly mayDecide: () => boolean;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface NetworkKeys extends NetworkKeyOperations {
  /** Where this node leads: switches to an added key once every running member accepts it. */
  round(): void;
}

type Reported = NonNullable<HealthGossip['networkKeys']>;

const list = (parts: readonly string[]): string => parts.join('; ');
const runs = ({ state }: NetworkKeyFollower): boolean => state === 'alive' || state === 'suspect';

const underWay = (next: string): AgentError =>
  new AgentError('conflict', `the key ${next} was added and is not sent yet: switch first`);

/** Why a member has not followed to `target`, or null. */
function whyBehind(reported: Reported | null, target: string, mustSend: boolean): string | null {
  if (reported === null) return 'has not reported which keys it accepts: not seen yet';
  if (!reported.accepts.includes(target)) return `does not accept ${target} yet`;
  if (mustSend && reported.sends !== target) return `still sends ${reported.sends}`;
  return null;
}

export function createNetworkKeys(deps: NetworkKeysDeps): NetworkKeys {
  const { ring } = deps;
  let deciding = false;

  async function records(): Promise<readonly NetworkKeyRecord[]> {
    const { keys } = await deps.query('network-keys.list', {});
    return keys.filter(({ cluster }) => cluster === deps.clusterId);
  }

  function keysOf(known: readonly NetworkKeyRecord[]): NetworkKeysState['keys'] {
    const only = { state: 'sending' as const, since: null, by: null };
    if (known.length === 0) return [{ fingerprint: ring.report().sends, ...only }];
    return known.map(({ fingerprint, state, sinceMs, owner }) => ({
      fingerprint,
      state,
      since: timeText(sinceMs),
      by: owner === '' ? null : owner,
    }));
  }

  async function show(): Promise<NetworkKeysState> {
    const keys = keysOf(await records());
    const fingerprintIn = (state: string): string | null =>
      keys.find((key) => key.state === state)?.fingerprint ?? null;
    const next = fingerprintIn('added');
    const sending = fingerprintIn('sending') ?? ring.report().sends;
    const members = deps.members().map(({ name, peerId }): NetworkKeyFollower => {
      const { state, record } = deps.healthOf(peerId);
      const reported = record?.networkKeys ?? null;
      const detail = whyBehind(reported, next ?? sending, next === null);
      return {
        name,
        peerId,
        state,
        follows: detail === null,
        detail,
        accepts: reported?.accepts ?? null,
        sends: reported?.sends ?? null,
        file: reported?.file ?? null,
      };
    });
    return { keys, sending, next, members };
  }

  async function fresh(): Promise<NetworkKeysState> {
    await deps.catchUp();
    return show();
  }

  async function act(command: Command): Promise<NetworkKeysState> {
    await deps.commit(command);
    return fresh();
  }

  const behind = (state: NetworkKeysState): NetworkKeyFollower[] =>
    state.members.filter(({ follows }) => !follows);
  const sentences = (members: readonly NetworkKeyFollower[]): string =>
    list(members.map(({ name, detail }) => `${name} ${detail}`));

  async function rotate(owner: string): Promise<NetworkKeysState> {
    const { next, members } = await fresh();
    if (next !== null) throw underWay(next);
    const files = members.flatMap(({ name, file }) => (file === null ? [] : `${name}: ${file}`));
    if (files.length > 0)
      throw new AgentError(
        'conflict',
        `networkKeyFile is configured (${list(files)}): put that key into network.key of ` +
          'the data folder and remove the setting, or the next start would read the old key',
      );
    const silent = members.filter((member) => runs(member) && member.accepts === null);
    if (silent.length > 0)
      throw new AgentError(
        'conflict',
        `not every running member can follow: ${list(silent.map(({ name }) => name))} has ` +
          'not reported which keys it accepts; it has not been seen yet',
      );
    const [sent] = (await records()).filter(({ state }) => state === 'sending');
    const current = sent?.key ?? ring.keys().sending;
    const marks = { changesSecret: true, after: deps.lastRemoved() };
    const key = markedKey(randomBytes(keyRandomBytes).toString('hex'), marks);
    const cluster = deps.clusterId;
    const state = await act({ type: 'network-key.add', cluster, current, key, owner });
    deps.event('network-key-added', { fingerprint: networkKeyFingerprint(key), by: owner });
    return state;
  }

  async function switchOver(how: { owner: string; force: boolean }): Promise<NetworkKeysState> {
    const state = await fresh();
    const { next } = state;
    if (next === null)
      throw new AgentError('conflict', 'there is no key to switch to: rotate adds one');
    const late = behind(state).filter(runs);
    if (late.length > 0 && !how.force)
      throw new AgentError(
        'conflict',
        `not every running member has followed: ${sentences(late)}; with force, those could not ` +
          'be dialled until they have',
      );
    return send(next, how.owner, false);
  }

  async function send(fingerprint: string, owner: string, automatic: boolean) {
    const state = await act({ type: 'network-key.send', fingerprint, owner, automatic });
    deps.event('network-key-switched', { fingerprint, by: owner, automatic });
    return state;
  }

  async function retire(how: { owner: string; force: boolean }): Promise<NetworkKeysState> {
    const state = await fresh();
    const { next, sending, keys } = state;
    if (next !== null) throw underWay(next);
    if (keys.length === 1)
      throw new AgentError('conflict', `the key ${sending} is the only one: nothing to retire`);
    const late = behind(state);
    if (late.length > 0 && !how.force)
      throw new AgentError(
        'conflict',
        `not every member was seen with ${sending}: ${sentences(late)}; with force, those ` +
          'members must join again',
      );
    const after = await act({ type: 'network-key.retire', keep: sending, owner: how.owner });
    const dropped = keys.flatMap(({ fingerprint }) => (fingerprint === sending ? [] : fingerprint));
    const missed = late.map(({ name }) => name);
    deps.event('network-keys-retired', { dropped, kept: sending, by: how.owner, missed });
    return after;
  }

  async function decide(): Promise<void> {
    const state = await show();
    if (state.next === null || behind(state).some(runs)) return;
    const owner = state.keys.find(({ fingerprint }) => fingerprint === state.next)?.by;
    await send(state.next, owner === removalOwner ? owner : 'leader', true);
  }

  return {
    show,
    rotate,
    switchOver,
    retire,
    round: () => {
      // With one key there is nothing to switch to, and nothing to ask the catalog for.
      if (deciding || ring.report().accepts.length < 2 || !deps.mayDecide()) return;
      deciding = true;
      decide()
        .catch((error: unknown) => deps.onFailure('the network key was not switched', error))
        .finally(() => {
          deciding = false;
        });
    },
  };
}
