/**
 * The client side of a join. It creates a key in the folder, connects briefly to a master over the
 * private mesh, and stores the certificate. The token's secret goes only to a master whose
 * certificate is signed by the CA that the token names. After an interruption, a retry with the
 * same folder and token counts as the same use.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { backoffMs } from '#base/backoff.ts';
import type { ClusterId, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { version } from '#base/system/version.ts';
import { type Role, rankOf } from '#base/wire/cluster/member.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Hello,
  helloSchema,
  nodeProtocol,
} from '#base/wire/cluster/node-message.ts';
import { type Claims, decodeClaims, refusalOfClaims } from '#base/wire/trust/certificate.ts';
import { type Enrolled, encodeEnrolment, enrolledSchema } from '#base/wire/trust/enrolment.ts';
import { decodeJoinToken, type JoinToken } from '#base/wire/trust/join-token.ts';
import { parseNetworkKey } from '#base/wire/trust/network-key.ts';
import type { DataFolder } from '../datadir/data-folder.ts';
import type { Mesh, MeshHandlers } from '../mesh/api.ts';
import { createMesh } from '../mesh/mesh.ts';
import { makeIdentity } from './bootstrap.ts';
import { keysOf, writeCredentials } from './credentials.ts';
import { adviceFor, failuresText, isPassing, type JoinFailure } from './join-failure.ts';
import { networkKeyFile } from './network-key-ring.ts';
import { checkRelease } from './rules/release-policy.ts';
import { createVerifier, kidOf, type SignatureVerifier } from './signatures.ts';
import { followOffer } from './succession.ts';

const dialTimeoutMs: Ms = 15_000;
const askTimeoutMs: Ms = 15_000;
const retries = { firstMs: 1000, maxMs: 4000 };
const roundsMax = 5;
/** No further round begins after this time. */
const retryMsMax: Ms = 60_000;

export interface Joined {
  readonly name: string;
  readonly role: Role;
  readonly zone: string;
  /** Within the role. */
  readonly rank: number;
  readonly clusterId: ClusterId;
  readonly peerId: PeerId;
  /** The set-up of the master that admitted this node. */
  readonly setup: Enrolled['setup'];
}

export interface JoinOptions {
  readonly name: string;
  readonly zone: string | null;
  readonly rank: number;
}

export interface JoinHooks {
  /** Called once a master may have bound the token to the folder's key. */
  readonly onMaybeUsed?: () => void;
  /** Told why a round over the token's addresses has failed. Without it there is only one round. */
  readonly onRetry?: (why: string) => void;
}

/** The mesh handlers during a join. They answer only `hello`, without a certificate. */
function joinHandlers(hello: () => Hello): MeshHandlers {
  return {
    knows: () => true,
    onFrame: () => undefined,
    onLink: () => undefined,
    onGossip: () => undefined,
    onClash: () => undefined,
    onHandshakeFailed: () => undefined,
    onTurnedAway: () => undefined,
    mayGossip: async () => false,
    onStream: async () => {
      throw new AgentError('unavailable', 'this node is being enrolled');
    },
    onRequest: async (_from, name) => {
      if (name === 'hello') return encodeNodeMessage(hello());
      throw new AgentError('unavailable', 'this node is being enrolled');
    },
  };
}

const helloOf = (clusterId: ClusterId): Hello => ({
  protocol: nodeProtocol,
  certificate: null,
  clusterId,
  epoch: null,
  version,
  epochNumber: 0,
  parentEpoch: null,
  statusUrl: null,
  addresses: [],
  leader: null,
  members: [],
});

interface JoinSession {
  readonly mesh: Mesh;
  readonly token: JoinToken;
  /** Accepts the token's CA key and its proven successors. */
  verifier: SignatureVerifier;
  readonly wallMs: () => Ms;
  readonly hooks: JoinHooks;
  /** The names of the masters that have answered, by address. */
  readonly names: Map<string, string>;
}

async function claimsIn(session: JoinSession, peer: PeerId, text: string): Promise<Claims> {
  const claims = decodeClaims((await session.verifier.verify('certificate', text)).payload);
  const { clusterId } = session.token;
  const refusal = refusalOfClaims(claims, { peer, clusterId, wallMs: session.wallMs(), floor: 1 });
  if (refusal !== null) throw new AgentError(refusal.code, refusal.detail);
  return claims;
}

/** Extends trust from the token's CA key to the successors that the chain proves. */
async function followChain(session: JoinSession, chain: readonly string[]): Promise<void> {
  const { clusterId, authority } = session.token;
  const { links, retired } = await followOffer(clusterId, [authority], chain);
  if (retired.has(authority))
    throw new AgentError(
      'token-wrong',
      `the join token names the CA key ${kidOf(authority)}, which was retired; make ` +
        'another token with: token create --role ROLE',
    );
  session.verifier = await createVerifier([authority, ...links.map(({ to }) => to)]);
}

/** Connects to a master of the token's cluster. Throws for any other peer. */
async function dialMaster(session: JoinSession, address: string): Promise<PeerId> {
  const { mesh, token } = session;
  const peer = await mesh.dial(address, { timeoutMs: dialTimeoutMs });
  const body = encodeNodeMessage(helloOf(token.clusterId));
  const answer = await mesh.request(peer, 'hello', body, { timeoutMs: askTimeoutMs });
  const hello = decodeNodeMessage('hello', helloSchema, answer);
  const { certificate, chain = [] } = hello;
  await followChain(session, chain);
  if (certificate === null)
    throw new AgentError('certificate-missing', `${address} shows no certificate`);
  const { role, name } = await claimsIn(session, peer, certificate);
  session.names.set(address, name);
  checkRelease(name, hello.version);
  if (role === 'master') return peer;
  throw new AgentError('role-not-certified', `${name} at ${address} is a ${role}, not a master`);
}

/** After these refusals, no key is bound to a usable token. `conflict`: the name is in use. */
const beforeUse: readonly string[] = ['token-wrong', 'token-used', 'token-expired', 'conflict'];

async function presentToken(session: JoinSession, master: PeerId, body: Uint8Array) {
  try {
    const answer = await session.mesh.request(master, 'enrol', body, { timeoutMs: askTimeoutMs });
    session.hooks.onMaybeUsed?.();
    return answer;
  } catch (thrown) {
    if (!beforeUse.includes(asAgentError(thrown).code)) session.hooks.onMaybeUsed?.();
    throw thrown;
  }
}

/** Asks each address of the token once. Throws a refusal that another master would repeat. */
async function askMasters(
  session: JoinSession,
  body: Uint8Array,
): Promise<Enrolled | JoinFailure[]> {
  const failures: JoinFailure[] = [];
  for (const address of session.token.addresses)
    try {
      const master = await dialMaster(session, address);
      const answer = await presentToken(session, master, body);
      return decodeNodeMessage('enrolled', enrolledSchema, answer);
    } catch (thrown) {
      const error = asAgentError(thrown);
      if (!isPassing(error) && error.code !== 'network-key-mismatch') throw error;
      failures.push({ address, name: session.names.get(address) ?? null, error });
    }
  return failures;
}

async function enrol(session: JoinSession, options: JoinOptions, data: string): Promise<Enrolled> {
  const { token, hooks } = session;
  const body = encodeEnrolment({ id: token.id, secret: token.secret, ...options });
  const endMs = performance.now() + retryMsMax;
  for (let round = 1; ; round++) {
    const failures = await askMasters(session, body);
    if (!Array.isArray(failures)) return failures;
    // Prefer an error that the user can act on to an unreachable address.
    const first = failures.find(({ error }) => error.code !== 'unavailable') ?? failures[0];
    if (first === undefined) throw new AgentError('unavailable', 'the join token names no address');
    const { error } = first;
    if (!isPassing(error)) throw error;
    const why = failuresText(failures);
    if (hooks.onRetry === undefined || round >= roundsMax || performance.now() >= endMs) {
      const text = `no master admitted this node: ${why}. ${adviceFor(failures, data)}`;
      throw new AgentError(error.code, text, { cause: error });
    }
    hooks.onRetry(why);
    await wait(backoffMs(retries, round));
  }
}

/** Makes the folder a certified member of the token's cluster. */
export async function joinCluster(
  folder: DataFolder,
  text: string,
  options: JoinOptions,
  clock: Clock,
  hooks: JoinHooks = {},
): Promise<Joined> {
  const token = decodeJoinToken(text);
  const begun = { version: 1, state: 'joining', name: options.name, zone: options.zone } as const;
  const peerId = await makeIdentity(folder, begun);
  const networkKey = parseNetworkKey(token.networkKey);
  const mesh = await createMesh(
    {
      handlers: joinHandlers(() => helloOf(token.clusterId)),
      clock,
      prng: createPrng(randomInt(2 ** 48 - 1)),
    },
    { dir: folder.path, listen: [], networkKey, clusterId: token.clusterId },
  );
  await mesh.start();
  try {
    const verifier = await createVerifier([token.authority]);
    const wallMs = (): Ms => clock.wallMs();
    const session: JoinSession = { mesh, token, verifier, wallMs, hooks, names: new Map() };
    const enrolled = await enrol(session, options, folder.path);
    const { certificate, authority, peers } = enrolled;
    const { name, role, zone, rank } = await claimsIn(session, peerId, certificate);
    const { clusterId } = token;
    await writeDurably(join(folder.path, networkKeyFile), networkKey);
    await folder.writeNode({ version: 1, state: 'enrolled', name, clusterId, peers });
    await writeCredentials(folder.path, {
      authority: { version: 1, clusterId, ...keysOf(enrolled) },
      certificate,
      secret: authority,
    });
    return {
      name,
      role,
      zone,
      rank: rank - rankOf(role),
      clusterId,
      peerId,
      setup: enrolled.setup,
    };
  } finally {
    await mesh.stop();
  }
}
