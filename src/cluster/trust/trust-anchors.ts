/**
 * The CA keys that this node accepts, by the rules in `rules/known-keys.ts`. Statements from the
 * log and from peers are verified here. The folder stores the proofs and not just the keys, so a
 * key has the same trust after a restart as before.
 */
import { LRUCache } from 'lru-cache';
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { LoggedStatement } from '../catalog/members/query-identity.ts';
import { offeredMax, type PublicAuthority } from './credentials.ts';
import {
  acceptedKeys,
  allKeys,
  type KeyOrder,
  type KnownKeys,
  keyOrder,
  logDecides,
  withLogged,
} from './rules/known-keys.ts';
import { createVerifier, kidOf, type SignatureVerifier } from './signatures.ts';
import { createFollower, type Followed, followOffer } from './succession.ts';

export interface TrustAnchors extends KeyOrder {
  /** The state to persist in the data folder. */
  credentials(): PublicAuthority;
  /** The accepted keys, oldest first. */
  accepted(): string[];
  /** The CA's state according to the log; null before the log was read. */
  followed(): Followed | null;
  /** Verifies against every key ever known, retired ones too. That proves identity, not rights. */
  verifier(): SignatureVerifier;
  /** The statements that lead to the newest key, for peers that know an older one. */
  chain(): readonly string[];
  follow(statements: readonly LoggedStatement[]): Promise<void>;
  /** Takes a peer's chain. Links that don't descend from an accepted key are skipped. */
  offer(chain: readonly string[]): Promise<void>;
  /** Sets the one listener for a change of the accepted keys or of the signing key. */
  onChanged(listener: () => void): void;
}

export async function openTrustAnchors(folder: PublicAuthority): Promise<TrustAnchors> {
  const { chain: kept = [], ...known } = folder;
  const { clusterId } = known;
  const root = folder.root ?? folder.trusted[0] ?? '';
  const follower = createFollower(clusterId, root);
  /** Chains verified since the log last changed. Most peers present the same one. */
  const shown = new LRUCache<string, true>({ max: offeredMax });
  let keys: KnownKeys = { root, logged: [], trusted: known.trusted, offered: new Map() };
  let credentials: PublicAuthority = known;
  let followed: Followed | null = null;
  let listener: () => void = () => undefined;

  async function prove(from: readonly string[], chain: readonly string[]): Promise<void> {
    const { links } = await followOffer(clusterId, from, chain);
    const offered = new Map(keys.offered);
    for (const link of links)
      if (offered.size < offeredMax && !allKeys(keys).includes(link.to)) offered.set(link.to, link);
    keys = { ...keys, offered };
  }
  // Start from all keys, retired ones too. Their successors become known, but gain no rights.
  await prove(allKeys(keys), kept);

  let verifier = await createVerifier(allKeys(keys));
  const state = (): string => [...acceptedKeys(keys), keys.trusted.at(-1)].join();
  let [verified, told] = [allKeys(keys).join(), state()];
  async function refresh(): Promise<void> {
    const all = allKeys(keys);
    if (all.join() !== verified) {
      verifier = await createVerifier(all);
      verified = all.join();
    }
    if (state() === told) return;
    told = state();
    listener();
  }

  async function follow(statements: readonly LoggedStatement[]): Promise<void> {
    const before = followed?.chain.length;
    followed = await follower.follow(statements);
    if (followed.chain.length !== before) shown.clear();
    keys = withLogged(keys, followed.keys);
    if (logDecides(keys)) credentials = { ...credentials, root, trusted: [...keys.trusted] };
    await refresh();
  }

  async function offer(chain: readonly string[]): Promise<void> {
    const text = chain.join(' ');
    if (shown.has(text)) return;
    shown.set(text, true);
    await prove(acceptedKeys(keys), chain);
    await refresh();
  }

  function withProofs(): PublicAuthority {
    const proofs = [...keys.offered.values()].map(({ text }) => text);
    const chain = [...new Set([...(followed?.chain ?? []), ...proofs])];
    return chain.length === 0 ? credentials : { ...credentials, chain };
  }

  /** `follow` and `offer` both build on the state that the other changes. */
  const exclusive = createMutex();

  return {
    credentials: withProofs,
    ...keyOrder(() => keys, kidOf),
    accepted: () => acceptedKeys(keys),
    followed: () => followed,
    verifier: () => verifier,
    chain: () => followed?.chain ?? [],
    follow: (statements) => exclusive(() => follow(statements)),
    offer: (chain) => exclusive(() => offer(chain)),
    onChanged: (next) => {
      listener = next;
    },
  };
}

/** Throws unless the CA key `by` may admit new nodes. */
export function mustLetIn(authorities: TrustAnchors, by: string, what: string): void {
  const refusal = authorities.entryRefusal(by);
  if (refusal !== null) throw new AgentError(refusal.code, `${what}: ${refusal.detail}`);
}
