/**
 * Holds the CA's secret key, which every master has and no other node. A node that becomes a master
 * fetches it from another one. A demoted master deletes its copy only after a master has proved
 * that it has the key, because without it no node can ever join or renew again.
 *
 * In a rotation the new secret goes to all masters before the log makes it current, so the loss of
 * one machine does not lose it. Until then it waits in a separate file and signs nothing.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import {
  type AuthorityPair,
  authorityPairSchema,
  encodeEnrolment,
  keyProofSchema,
} from '#base/wire/trust/enrolment.ts';
import type { Mesh } from '../../mesh/api.ts';
import {
  nextSecretFile,
  nextSecretsMax,
  secretFile,
  writeNextSecrets,
  writeSecret,
} from '../credentials.ts';
import { createVerifier, kidOf, signStatement } from '../signatures.ts';
import type { Verifier } from '../verifier.ts';

const askTimeoutMs: Ms = 5000;
/** A master's request for the secret key. Only masters get an answer. */
export const authorityRequest = 'authority';
/** Any member's request for proof that this master has the key and will keep it. */
export const keyProofRequest = 'authority-keeper';
/** The most refusals that one message lists. */
const whysMax = 8;

export interface CaKeyStoreDeps {
  readonly dir: string;
  readonly secret: AuthorityPair | null;
  /** Secrets of successor keys that are not in the log yet. */
  readonly next: readonly AuthorityPair[];
  readonly trust: Verifier;
  readonly mesh: Pick<Mesh, 'request'>;
  /** Other masters that could be asked, the nearest first. */
  readonly masters: () => readonly PeerId[];
  readonly event: EmitEvent;
}

/** Checks that another master has the CA key before a holder goes. */
export interface CaKeyHolders {
  /**
   * Why the key may be lost with this node; null if another master has it, or this node has none.
   */
  whyKept(): Promise<string | null>;
  /** Why the key may be lost with that member; null if a remaining master has it. */
  whyLost(gone: PeerId): Promise<string | null>;
  /**
   * Stops vouching for the key until the returned function is called. Otherwise two masters that go
   * at the same time would each rely on the other.
   */
  part(): () => void;
}

export interface CaKeyStore extends CaKeyHolders {
  /** The signing key; null if this node does not hold the current CA key. */
  secret(): AuthorityPair | null;
  /** Fetches or deletes the key as this node's role requires. Throws if no master could confirm. */
  settle(): Promise<void>;
  /** Stores a successor's secret until the log makes it the current key. */
  hold(next: AuthorityPair): Promise<void>;
  /** The secret key, for another master. Throws if the log does not list `peer` as a master. */
  answer(peer: PeerId): Uint8Array;
  /** Proves that this master has the key. Throws if it is about to give the key up. */
  vouch(): Promise<Uint8Array>;
}

const prove = (pair: AuthorityPair, clusterId: string): Promise<string> =>
  signStatement(pair, 'authority', { iss: clusterId });

async function mustProve(x: string, proof: string): Promise<void> {
  await (await createVerifier([x])).verify('authority', proof);
}

/** Throws unless the secret and the public key belong together. */
export async function mustBePair(pair: AuthorityPair, clusterId: string): Promise<void> {
  const proof = await prove(pair, clusterId).catch((cause: unknown) => {
    const why = 'the secret is not that of its public key';
    throw new AgentError('certificate-invalid', why, { cause });
  });
  await mustProve(pair.x, proof);
}

export function createCaKeyStore(deps: CaKeyStoreDeps): CaKeyStore {
  const { trust, mesh } = deps;
  const path = join(deps.dir, secretFile);
  const nextPath = join(deps.dir, nextSecretFile);
  let { secret, next } = deps;
  /** Running operations that may take the key from this node. */
  let parting = 0;

  const isSigner = (pair: AuthorityPair): boolean => pair.x === trust.authorities.signer();
  const held = (): AuthorityPair[] => (secret === null ? next.slice() : [secret, ...next]);
  const current = (): AuthorityPair | null => held().find(isSigner) ?? null;

  /** Returns the first answer that `read` accepts, or throws with all masters' errors. */
  async function askOneOf<T>(
    masters: readonly PeerId[],
    request: string,
    read: (answer: Uint8Array) => Promise<T>,
  ): Promise<T> {
    const whys = new Set<string>();
    for (const master of masters) {
      try {
        const options = { timeoutMs: askTimeoutMs };
        return await read(await mesh.request(master, request, new Uint8Array(0), options));
      } catch (thrown) {
        whys.add(asAgentError(thrown).message);
      }
    }
    const why = [...whys].slice(0, whysMax).join('; ') || 'this node knows none';
    throw new AgentError(
      'unavailable',
      `no other master has proved that it holds the CA key: ${why}`,
    );
  }

  function mustBeNewest(x: string): void {
    if (x !== trust.authorities.signer())
      throw new AgentError('conflict', `it holds another CA key, ${kidOf(x)}`);
  }

  const ask = (): Promise<AuthorityPair> =>
    askOneOf(deps.masters(), authorityRequest, async (answer) => {
      const pair = decodeNodeMessage('authority', authorityPairSchema, answer);
      // Accept the secret only if it belongs to the current CA key.
      await mustBePair(pair, trust.clusterId);
      mustBeNewest(pair.x);
      return pair;
    });

  /** Asks for a proof, because member records don't show who has fetched the key or is running. */
  async function whyNobody(masters: readonly PeerId[]): Promise<string | null> {
    try {
      await askOneOf(masters, keyProofRequest, async (answer) => {
        const { x, proof } = decodeNodeMessage('authority keeper', keyProofSchema, answer);
        mustBeNewest(x);
        await mustProve(x, proof);
      });
      return null;
    } catch (thrown) {
      return (
        'it may be the last holder of the CA key, without which no node can join or renew ' +
        `its certificate (${asAgentError(thrown).message})`
      );
    }
  }

  async function take(pair: AuthorityPair): Promise<void> {
    await writeSecret(deps.dir, pair);
    secret = pair;
    // Earlier candidates have lost to this key. Later ones may still succeed it, and their creator
    // may be gone by then, so keep those.
    const later = next.slice(next.findIndex(({ x }) => x === pair.x) + 1);
    if (later.length === 0) await rm(nextPath, { force: true });
    else await writeNextSecrets(deps.dir, later);
    next = later;
  }

  async function settle(): Promise<void> {
    const { role, name } = trust.own().member;
    if (role !== 'master') {
      if (secret === null && next.length === 0) return;
      // The master that demoted this node may since have left, or been demoted by this node.
      const why = await whyKept();
      if (why !== null)
        throw new AgentError(
          'conflict',
          `this node is a ${role} now but keeps the CA key: ${why}; if no master comes back, ` +
            `promote it again: role set ${name} master`,
        );
      [secret, next] = [null, []];
      await rm(path, { force: true });
      await rm(nextPath, { force: true });
      deps.event('authority-deleted', {});
      return;
    }
    // The log has not been applied up to the entry that introduces this key yet.
    if (secret !== null && trust.authorities.place(secret.x) < 0) return;
    if (secret !== null && isSigner(secret)) return;
    await take(next.find(isSigner) ?? (await ask()));
    deps.event('authority-received', { authority: kidOf(trust.authorities.signer()) });
  }

  const whyKept = async (): Promise<string | null> =>
    current() === null ? null : whyNobody(deps.masters());

  const keepsIt = (): boolean =>
    current() !== null && parting === 0 && trust.own().member.role === 'master';

  async function whyLost(gone: PeerId): Promise<string | null> {
    const masters = deps.masters();
    if (!masters.includes(gone) || keepsIt()) return null;
    return whyNobody(masters.filter((peer) => peer !== gone));
  }

  function mustHave(): AuthorityPair {
    const pair = current();
    if (pair !== null) return pair;
    throw new AgentError('unavailable', 'this node does not hold the current CA key');
  }

  async function vouch(): Promise<Uint8Array> {
    const pair = mustHave();
    if (!keepsIt()) {
      const why = 'it is about to give up the key itself: try again afterwards';
      throw new AgentError('conflict', why);
    }
    return encodeEnrolment({ x: pair.x, proof: await prove(pair, trust.clusterId) });
  }

  /** `settle` and `hold` write the same files. */
  const exclusive = createMutex();

  return {
    secret: current,
    settle: () => exclusive(settle),
    hold: (pair) =>
      exclusive(async () => {
        const kept = [...next.filter(({ x }) => x !== pair.x), pair].slice(-nextSecretsMax);
        await writeNextSecrets(deps.dir, kept);
        next = kept;
      }),
    answer: (peer) => {
      // The peer's certificate is not enough: it may be the old one of a former member.
      if (deps.masters().includes(peer)) return encodeEnrolment(mustHave());
      throw new AgentError('role-not-certified', `the log does not list ${peer} as a master`);
    },
    vouch,
    whyKept,
    whyLost,
    part: () => {
      parting += 1;
      return () => {
        parting -= 1;
      };
    },
  };
}
