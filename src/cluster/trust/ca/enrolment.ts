/**
 * The master's side of joining: creates join tokens, exchanges a token for a certificate, and
 * renews certificates. A token's grant is signed when the token is created. Its log entry, which
 * any leader could write, therefore proves only that it is unused. The CA's secret key is sent to
 * masters only.
 */

import { hash, randomBytes } from 'node:crypto';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { orderedByUse } from '#base/system/own-addresses.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { Setup } from '#base/wire/cluster/setup.ts';
import {
  type Claims,
  decodeStatement,
  type Grant,
  grantSchema,
} from '#base/wire/trust/certificate.ts';
import {
  type AuthorityPair,
  type Enrol,
  encodeEnrolment,
  enrolSchema,
  renewSchema,
} from '#base/wire/trust/enrolment.ts';
import { encodeJoinToken } from '#base/wire/trust/join-token.ts';
import { revokedMark, sharingRoles } from '#base/wire/trust/shared-token.ts';
import type { TokenRecord } from '../../catalog/members/query-identity.ts';
import type { Directory } from '../../replica/peer-directory.ts';
import type { AgentMetrics } from '../../telemetry/metrics.ts';
import type { IdentityApi, RequestServer, TokenMade, TokenReport, TokenWish } from '../api.ts';
import { claimsFor, keysOf, renewedClaims, signCertificate } from '../credentials.ts';
import type { KeyRing } from '../network-key-ring.ts';
import { nextClaims } from '../rules/renewal.ts';
import { checkRank } from '../rules/role-rules.ts';
import { signStatement } from '../signatures.ts';
import { mustLetIn } from '../trust-anchors.ts';
import { authorityRequest, type CaKeyStore, keyProofRequest } from './key-store.ts';
import { createNameReservations } from './name-reservations.ts';
import { createRevoke } from './revocation.ts';
import { createRoles, type RolesDeps } from './roles.ts';
import { createRotation, type RotationDeps } from './rotation.ts';
import type { TokenCheck } from './token-check.ts';
import { createTokenUses, type TokenUsesDeps } from './token-uses.ts';
import { createVault, type VaultDeps } from './vault.ts';

const proposeTimeoutMs: Ms = 10_000;
const addressesMax = 8;
const peersSentMax = 64;

export interface EnrolmentDeps
  extends Omit<RolesDeps, 'issue' | 'members' | 'custody'>,
    TokenUsesDeps,
    Pick<RotationDeps, 'catchUp' | 'ask' | 'linked'> {
  /** Holds the signing key where this node is a master. */
  readonly keyStore: CaKeyStore;
  readonly networkKeys: KeyRing;
  readonly directory: Directory;
  readonly addresses: () => string[];
  readonly metrics: AgentMetrics;
  readonly peers: RequestServer & {
    readonly pace: { write<T>(peer: PeerId, what: string, propose: () => Promise<T>): Promise<T> };
  };
  readonly tokens: () => Promise<readonly TokenRecord[]>;
  readonly readVault: VaultDeps['read'];
  readonly tokenCheck: TokenCheck;
  readonly setup: Setup;
}

const hashOf = (secret: string): string => hash('sha256', secret, 'hex');

/**
 * Merges the address lists of several nodes, without their peer ids. Each node's first address
 * precedes any node's second, so that a list that is cut still names many nodes.
 */
function dialable(lists: readonly (readonly string[])[]): string[] {
  const placed = lists.flatMap((list) =>
    orderedByUse(list).map((address, place) => ({ address, place })),
  );
  const bare = placed
    .sort((a, b) => a.place - b.place)
    .map(({ address }) => address.replace(/\/p2p\/[^/]+$/, ''));
  return orderedByUse([...new Set(bare)]);
}

function checkWish({ role, name, rank = 0, uses = 1 }: TokenWish): void {
  checkRank(role, rank);
  if (uses === 1) return;
  if (!sharingRoles.includes(role))
    throw new AgentError(
      'bad-request',
      `uses: only workers and leechers can share a token; make one for each ${role}`,
    );
  if (name !== null)
    throw new AgentError('bad-request', "name: a token for several machines can't fix the name");
}

export function createEnrolment(deps: EnrolmentDeps): IdentityApi {
  const { trust, clock, directory, metrics } = deps;
  const names = createNameReservations(deps);
  const tokenUses = createTokenUses(deps);

  const masters = () => directory.configuration().members.filter(({ role }) => role === 'master');

  function authority(): AuthorityPair {
    const secret = deps.keyStore.secret();
    if (secret !== null) return secret;
    if (trust.own().member.role === 'master')
      throw new AgentError(
        'unavailable',
        'this master does not hold the current CA key yet; it asks the other masters for ' +
          'it every few seconds',
      );
    // List names: most HTTP APIs listen on loopback only, all at the same URL.
    const linked = masters().filter(({ peerId }) => deps.linked().includes(peerId));
    const hosts = (linked.length > 0 ? linked : masters()).map(({ name, peerId }) => {
      const { statusUrl } = directory.infoOf(peerId);
      return statusUrl === null ? name : `${name} (${statusUrl} there)`;
    });
    const silent =
      linked.length > 0
        ? ''
        : '. No master is connected to this node, so check first that one runs';
    throw new AgentError(
      'role-not-certified',
      `this node is a ${trust.own().member.role}: only masters hold the CA key; run it ` +
        `on ${hosts.join(' or ') || 'a master'}${silent}`,
    );
  }

  async function applied(command: Command, propose = deps.propose): Promise<unknown> {
    const result = await propose(command, proposeTimeoutMs);
    if (!result.ok) throw new AgentError(result.code, result.detail);
    return result.value;
  }

  const addressesOf = (role: Role | null): (readonly string[])[] =>
    directory
      .configuration()
      .members.filter((member) => role === null || member.role === role)
      .map(({ peerId }) =>
        peerId === directory.self ? deps.addresses() : directory.infoOf(peerId).addresses,
      );

  async function createToken(asked: TokenWish): Promise<TokenMade> {
    checkWish(asked);
    await deps.catchUp();
    const pair = authority();
    const { role, name, zone, rank = null, uses = 1, ttlMs } = asked;
    if (name !== null) names.refuseTaken(name, null);
    const addresses = dialable([deps.addresses(), ...addressesOf('master')]);
    if (addresses.length === 0)
      throw new AgentError('unavailable', 'this node has no address that others could dial');
    const id = randomBytes(8).toString('hex');
    const secret = randomBytes(16).toString('hex');
    const grant: Grant = {
      v: 1,
      iss: trust.clusterId,
      id,
      hash: hashOf(secret),
      role,
      name,
      zone,
      ...(rank !== null && { rank }),
      ...(uses > 1 && { uses }),
    };
    const expiresAtMs = clock.wallMs() + ttlMs;
    const statement = await signStatement(pair, 'grant', grant);
    const command = { type: 'token.put', id, hash: grant.hash, grant: statement } as const;
    await applied({ ...command, expiresAtMs });
    deps.event('token-created', { id, role, name });
    const { sending: networkKey } = deps.networkKeys.keys();
    const known = { clusterId: trust.clusterId, networkKey, authority: pair.x };
    const token = { ...known, id, secret, role, addresses: addresses.slice(0, addressesMax) };
    return { token: encodeJoinToken(token), id, role, name, rank, uses, expiresAtMs };
  }

  async function readGrant(text: string): Promise<Grant> {
    const { payload, by } = await trust.authorities.verifier().verify('grant', text);
    const grant = decodeStatement('grant', grantSchema, payload);
    if (grant.iss !== trust.clusterId)
      throw new AgentError('token-wrong', 'the join token is for another cluster');
    mustLetIn(trust.authorities, by, 'the join token; make another with: token create --role ROLE');
    return grant;
  }

  const recordOf = async (id: string): Promise<TokenRecord | undefined> =>
    (await deps.tokens()).find((token) => token.id === id);

  /** Spends one use of the token, and returns the text of its grant. */
  async function spend(from: PeerId, { id, name }: Enrol, hash: string): Promise<string> {
    const text = (await recordOf(id))?.grant;
    const grant = text === undefined ? null : await readGrant(text);
    // Check the name first, because a refused machine must not cost a use.
    const wanted = grant?.name ?? name;
    if (wanted !== null) {
      names.refuseTaken(wanted, from);
      names.promise(wanted, from);
    }
    // The key that used a token may present it again at any time, and each time costs an entry.
    const paced = (command: Command) =>
      deps.peers.pace.write(from, 'enrol', () => deps.propose(command, proposeTimeoutMs));
    if (text === undefined || grant?.uses === undefined) {
      const used = await applied({ type: 'token.use', id, hash, peer: from }, paced);
      return (used as { grant: string }).grant;
    }
    await tokenUses.spend(grant, from, (command) => deps.propose(command, proposeTimeoutMs));
    return text;
  }

  async function enrol(from: PeerId, asked: Enrol): Promise<Uint8Array> {
    authority();
    const secretHash = hashOf(asked.secret);
    const use = { id: asked.id, hash: secretHash, peer: from };
    await deps.tokenCheck.check(use);
    const text = await spend(from, asked, secretHash);
    // A repeated token must not bring back rights that were since revoked or lost in a rotation.
    await deps.catchUp();
    const pair = authority();
    const grant = await readGrant(text);
    if (grant.id !== asked.id || grant.hash !== secretHash)
      throw new AgentError('token-wrong', 'the join token is not what was signed');
    const name = grant.name ?? asked.name;
    if (name === null)
      throw new AgentError('bad-request', 'name: the token assigns none, so you must give one');
    names.refuseTaken(name, from);
    const { role } = grant;
    const zone = grant.zone ?? asked.zone ?? 'default';
    const { workersMayLead } = deps;
    const subject = {
      peerId: from,
      name,
      role,
      zone,
      rank: grant.rank ?? asked.rank,
      workersMayLead,
    };
    const certificate = await issue(claimsFor(trust.clusterId, subject, clock.wallMs()));
    const { claims: newest } = await trust.examine(from, certificate);
    deps.event('certificate-issued', { name, role, peer: from });
    return encodeEnrolment({
      certificate,
      ...keysOf(trust.authorities.credentials()),
      authority: newest.role === 'master' ? pair : null,
      peers: dialable([deps.addresses(), ...addressesOf(null)]).slice(0, peersSentMax),
      setup: deps.setup,
    });
  }

  function issue(claims: Claims): Promise<string> {
    metrics.count('certificates_issued');
    return signCertificate(authority(), claims);
  }

  async function onEnrol(from: PeerId, body: Uint8Array): Promise<Uint8Array> {
    try {
      return await enrol(from, decodeNodeMessage('enrol', enrolSchema, body));
    } catch (thrown) {
      const error = asAgentError(thrown);
      metrics.count('tokens_refused');
      deps.tokenCheck.refused(from, error);
      deps.event('token-refused', { peer: from, code: error.code, detail: error.message });
      throw thrown;
    }
  }

  /** Issues a member's next certificate with the same rights. The last one may have expired. */
  async function onRenew(from: PeerId, body: Uint8Array): Promise<Uint8Array> {
    const { certificate } = decodeNodeMessage('renew', renewSchema, body);
    const examined = await trust.examine(from, certificate);
    const { name } = examined.claims;
    const record = directory.configuration().members.find(({ peerId }) => peerId === from);
    if (record === undefined)
      throw new AgentError('forbidden', `${name} is no longer a member and must join again`);
    const claims = nextClaims(examined, record, trust.issued(from)?.claims.gen ?? 1);
    const next = await issue(renewedClaims(claims, clock.wallMs()));
    deps.event('certificate-renewed', { name, peer: from });
    const chain = trust.authorities.chain();
    return encodeEnrolment({ certificate: next, ...(chain.length > 0 && { chain: [...chain] }) });
  }

  async function tokens(): Promise<TokenReport[]> {
    const list: TokenReport[] = [];
    for (const { id, grant, expiresAtMs, usedBy } of await deps.tokens()) {
      const allowed = await readGrant(grant).catch((thrown: unknown) => {
        // Signed by a CA that is no longer accepted, as after a restore, so the token is invalid.
        if (thrown instanceof AgentError) return null;
        throw thrown;
      });
      if (allowed === null) continue;
      const { role, name, zone, rank = null, uses = 1 } = allowed;
      const isRevoked = usedBy === revokedMark;
      const single = usedBy === null || isRevoked ? [] : [usedBy];
      const users = uses > 1 ? ((await deps.sharedToken(id))?.value.usedBy ?? []) : single;
      const unspent = expiresAtMs < clock.wallMs() ? 'expired' : 'open';
      const state = isRevoked ? 'revoked' : users.length >= uses ? 'used' : unspent;
      const use = { uses, used: users.length, usedBy: users.at(-1) ?? null };
      const named = users.map((peer) => directory.nameOf(peer));
      list.push({ id, role, name, zone, rank, expiresAtMs, state, ...use, users: named });
    }
    return list;
  }

  async function revokeToken(id: string): Promise<TokenReport> {
    await deps.catchUp();
    authority();
    const reportOf = async () => (await tokens()).find((token) => token.id === id);
    const report = await reportOf();
    const record = await recordOf(id);
    if (report === undefined || record === undefined)
      throw new AgentError('not-found', `no join token has the id ${id}; 'token ls' lists them`);
    // The others admit nobody anyway.
    if (report.state !== 'open') return report;
    await tokenUses.revoke(await readGrant(record.grant), (command) =>
      deps.propose(command, proposeTimeoutMs),
    );
    await deps.catchUp();
    return (await reportOf()) ?? report;
  }

  const roles = createRoles({
    ...deps,
    issue,
    members: () => directory.configuration().members,
    custody: deps.keyStore,
  });

  async function setRole(...asked: Parameters<typeof roles.set>) {
    authority();
    return roles.set(...asked);
  }

  function onAuthority(from: PeerId): Uint8Array {
    const answer = deps.keyStore.answer(from);
    deps.event('authority-given', { name: directory.nameOf(from), peer: from });
    return answer;
  }

  deps.peers.serve(authorityRequest, 'master', onAuthority);
  deps.peers.serve(keyProofRequest, 'member', deps.keyStore.vouch);
  deps.peers.serve('enrol', 'nothing', onEnrol);
  deps.peers.serve('renew', 'nothing', onRenew);
  const revoke = createRevoke({
    ...deps,
    applied,
    authority,
  });
  const vault = createVault({
    authority,
    catchUp: deps.catchUp,
    read: deps.readVault,
    propose: (command) => deps.propose(command, proposeTimeoutMs),
  });
  const rotation = createRotation({
    ...deps,
    shareVault: vault.share,
    applied,
    authority,
    openTokens: async () => (await tokens()).filter(({ state }) => state === 'open').length,
  });
  const signApiToken = async (claims: object): Promise<string> =>
    signStatement(authority(), 'api-token', claims);
  return { createToken, revokeToken, signApiToken, vault, tokens, revoke, setRole, ...rotation };
}
