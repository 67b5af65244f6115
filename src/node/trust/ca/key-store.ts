/**
 * The authority's secret key on this node: every master has it, nobody else. A node that becomes a
 * master asks another one for it; a node that is no master any more deletes its copy once a master
 * has shown that it has the same: without the key nobody is ever let in or certified again. The
 * secret of a successor is given to all masters before the log makes it the authority, so that a
 * machine that dies then takes nothing along; it waits in a file of its own and signs nothing until
 * then.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ms, PeerId } from '../../../base/brand.ts';
import { AgentError, asAgentError } from '../../../base/error.ts';
import type { Mesh } from '../../../mesh/api.ts';
import { createMutex } from '../../../system/mutex.ts';
import {
  type AuthorityPair,
  authorityPairSchema,
  encodeEnrolment,
  keeperSchema,
} from '../../../wire/enrolment.ts';
import type { EmitEvent } from '../../../wire/event.ts';
import { decodeNodeMessage } from '../../../wire/node-message.ts';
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
/** Asked by a master for the secret; answered to masters alone. */
export const authorityRequest = 'authority';
/** Asked by any member: whether this master has the secret and goes on to have it. */
export const keeperRequest = 'authority-keeper';
/** Masters whose refusals are told in one text. */
const whysMax = 8;

export interface CaKeyStoreDeps {
  readonly dir: string;
  readonly secret: AuthorityPair | null;
  /** Of successors that the log did not bring yet. */
  readonly next: readonly AuthorityPair[];
  readonly trust: Verifier;
  readonly mesh: Pick<Mesh, 'request'>;
  /** Other masters that could be asked, the nearest first. */
  readonly masters: () => readonly PeerId[];
  readonly event: EmitEvent;
}

/** Who else has the key, before somebody goes who has it. */
export interface CaKeyHolders {
  /** Why the key may be lost with this node; null: another master has it, or this one has none. */
  whyKept(): Promise<string | null>;
  /** Why it may be lost with that member; null: a master that stays has it. */
  whyLost(gone: PeerId): Promise<string | null>;
  /**
   * From here on this master is no keeper for others, until what it returns is called: of two that
   * go at the same time each would count on the other.
   */
  part(): () => void;
}

export interface CaKeyStore extends CaKeyHolders {
  /** What this node signs with; null: it has not the newest authority's secret. */
  secret(): AuthorityPair | null;
  /** Makes the folder hold what this node's role asks for; throws when nobody could be asked. */
  settle(): Promise<void>;
  /** Keeps the secret of a successor until the log makes it the authority. */
  hold(next: AuthorityPair): Promise<void>;
  /** The secret, for another master; throws where the log names `peer` as none. */
  answer(peer: PeerId): Uint8Array;
  /** Proof for any member that this master has the key; throws where it is about to go. */
  vouch(): Promise<Uint8Array>;
}

const prove = (pair: AuthorityPair, clusterId: string): Promise<string> =>
  signStatement(pair, 'authority', { iss: clusterId });

async function mustProve(x: string, proof: string): Promise<void> {
  await (await createVerifier([x])).verify('authority', proof);
}

/** Throws where the two parts are not one key. */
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
  /** Acts under way that may take the key from this node. */
  let parting = 0;

  const isSigner = (pair: AuthorityPair): boolean => pair.x === trust.authorities.signer();
  const held = (): AuthorityPair[] => (secret === null ? next.slice() : [secret, ...next]);
  const current = (): AuthorityPair | null => held().find(isSigner) ?? null;

  /** The first answer that `read` takes; throws what all of them said instead. */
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
    throw new AgentError('unavailable', `no other master has shown the authority key: ${why}`);
  }

  function mustBeNewest(x: string): void {
    if (x !== trust.authorities.signer())
      throw new AgentError('conflict', `it has the authority ${kidOf(x)}`);
  }

  const ask = (): Promise<AuthorityPair> =>
    askOneOf(deps.masters(), authorityRequest, async (answer) => {
      const pair = decodeNodeMessage('authority', authorityPairSchema, answer);
      // Believed only if it signs what this node's authority is known by.
      await mustBePair(pair, trust.clusterId);
      mustBeNewest(pair.x);
      return pair;
    });

  /** Asks for a proof: records don't tell who has fetched the key, or is there at all. */
  async function whyNobody(masters: readonly PeerId[]): Promise<string | null> {
    try {
      await askOneOf(masters, keeperRequest, async (answer) => {
        const { x, proof } = decodeNodeMessage('authority keeper', keeperSchema, answer);
        mustBeNewest(x);
        await mustProve(x, proof);
      });
      return null;
    } catch (thrown) {
      return (
        'it may be the last that has the authority key, without which nobody can let anybody in ' +
        `or certify anybody (${asAgentError(thrown).message})`
      );
    }
  }

  async function take(pair: AuthorityPair): Promise<void> {
    await writeSecret(deps.dir, pair);
    secret = pair;
    // What came before it was to follow the key that has its successor now; what came later may
    // follow this one, and its maker may be gone by then.
    const later = next.slice(next.findIndex(({ x }) => x === pair.x) + 1);
    if (later.length === 0) await rm(nextPath, { force: true });
    else await writeNextSecrets(deps.dir, later);
    next = later;
  }

  async function settle(): Promise<void> {
    const { role, name } = trust.own().member;
    if (role !== 'master') {
      if (secret === null && next.length === 0) return;
      // Whoever certified this node may have left meanwhile, or have been demoted by it.
      const why = await whyKept();
      if (why !== null)
        throw new AgentError(
          'conflict',
          `this node is a ${role} now and keeps its authority key all the same: ${why}; if no ` +
            `master comes back, make one of it again: role set ${name} master`,
        );
      [secret, next] = [null, []];
      await rm(path, { force: true });
      await rm(nextPath, { force: true });
      deps.event('authority-deleted', {});
      return;
    }
    // The log is still read up to the place that brought it.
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
    throw new AgentError('unavailable', 'this node has not the secret of the newest authority');
  }

  async function vouch(): Promise<Uint8Array> {
    const pair = mustHave();
    if (!keepsIt()) {
      const why = 'it is about to give the key up itself: ask again once that is over';
      throw new AgentError('conflict', why);
    }
    return encodeEnrolment({ x: pair.x, proof: await prove(pair, trust.clusterId) });
  }

  /** One after the other: both write the same files. */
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
      // Its certificate says so; that may be an old one, of a machine that is no member any more.
      if (deps.masters().includes(peer)) return encodeEnrolment(mustHave());
      throw new AgentError('role-not-certified', `by the log ${peer} is no master`);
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
