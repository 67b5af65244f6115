/**
 * Which keys of the authority count on this node, by the rules in `src/node/trust/rules/known-keys.ts`: what
 * the log and peers bring is verified here. The folder keeps the proofs, not the keys: after a
 * restart they count as much as before.
 */
import { AgentError } from '../../base/error.ts';
import type { LoggedStatement } from '../../catalog/query-identity.ts';
import { createMutex } from '../../system/mutex.ts';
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
import { createVerifier, kidOf, type Verifier } from './signatures.ts';
import { createFollower, type Followed, followOffer } from './succession.ts';

export interface TrustAnchors extends KeyOrder {
  /** As the folder is to hold it. */
  credentials(): PublicAuthority;
  /** Those that count, oldest first. */
  accepted(): string[];
  /** What the log says; null: it was not looked at. */
  followed(): Followed | null;
  /** For every key that was ever known, retired ones too: proof of who it is, and no right. */
  verifier(): Verifier;
  /** How the newest came to be, for those who know an older one. */
  chain(): readonly string[];
  follow(statements: readonly LoggedStatement[]): Promise<void>;
  /** What a peer shows; what doesn't follow from a key that counts is passed over. */
  offer(chain: readonly string[]): Promise<void>;
  /** Told when other keys count than before, or another one signs; one listener. */
  onChanged(listener: () => void): void;
}

export async function openTrustAnchors(folder: PublicAuthority): Promise<TrustAnchors> {
  const { chain: kept = [], ...known } = folder;
  const { clusterId } = known;
  const root = folder.root ?? folder.trusted[0] ?? '';
  const follower = createFollower(clusterId, root);
  /** Looked at since the log last changed; most peers show the same. */
  const shown = new Set<string>();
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
  // From the first key on, though it may be retired: what follows from it is known, and no more.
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
    if (shown.size >= offeredMax) shown.clear();
    shown.add(text);
    await prove(acceptedKeys(keys), chain);
    await refresh();
  }

  function withProofs(): PublicAuthority {
    const proofs = [...keys.offered.values()].map(({ text }) => text);
    const chain = [...new Set([...(followed?.chain ?? []), ...proofs])];
    return chain.length === 0 ? credentials : { ...credentials, chain };
  }

  /** One after the other: both change what the next one builds on. */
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

/** Throws what refuses it. */
export function mustLetIn(authorities: TrustAnchors, by: string, what: string): void {
  const refusal = authorities.entryRefusal(by);
  if (refusal !== null) throw new AgentError(refusal.code, `${what}: ${refusal.detail}`);
}
