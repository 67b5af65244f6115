/**
 * `forget`: removes a member that is gone for good. Unless forced, it is refused if the member is
 * alive or may be the last holder of the CA key, because a forgotten node can't bring the key back.
 */
import type { PeerId } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import type { CaKeyHolders } from '../node/trust/ca/key-store.ts';
import type { Operations } from './api.ts';

export interface ForgetDeps {
  readonly self: PeerId;
  /** Throws if no member has this name. */
  readonly peerOf: (name: string) => PeerId;
  readonly isAlive: (peer: PeerId) => boolean;
  readonly custody: Pick<CaKeyHolders, 'whyLost'>;
  /** Commits a configuration without this member. */
  readonly remove: (peer: PeerId, owner: string) => Promise<void>;
}

export function createForget(deps: ForgetDeps): Operations['forget'] {
  /** Reports all objections at once, so that a user who then forces it knows what is lost. */
  async function mustBeSpared(name: string, peer: PeerId): Promise<void> {
    const whys = deps.isAlive(peer) ? ['it is alive: run leave on it instead'] : [];
    const whyLost = await deps.custody.whyLost(peer);
    if (whyLost !== null)
      whys.push(`${whyLost}: start it again and make another master first, role set NAME master`);
    if (whys.length === 0) return;
    const text = `${name} stays a member: ${whys.join('; and ')}; or repeat this with force`;
    throw new AgentError('conflict', text);
  }

  return async (name, { owner, force }) => {
    const peer = deps.peerOf(name);
    if (peer === deps.self)
      throw new AgentError('conflict', `${name} is this node: use leave, it is alive`);
    if (!force) await mustBeSpared(name, peer);
    await deps.remove(peer, owner);
    return { peerId: peer };
  };
}
