/**
 * `role set`: gives a member a new certificate under the same key. A vote is granted after the
 * certificate allows it, and withdrawn by a joint change before the certificate forbids it. So the
 * cluster never waits for a vote that nobody would count. Every step is idempotent, so repeating
 * the command finishes an interrupted change.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { Certificate, Role } from '#base/wire/cluster/member.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Claims } from '#base/wire/trust/certificate.ts';
import type { CertificateRecord } from '../../catalog/members/query-identity.ts';
import type { ConfigurationChange } from '../../consensus/api.ts';
import { commit } from '../../replica/commit.ts';
import { unknownMember } from '../../replica/unknown-member.ts';
import type { RoleCheck, RoleSet } from '../api.ts';
import { claimsFor } from '../credentials.ts';
import { checkRank, inRole, whyNotRole } from '../rules/role-rules.ts';
import type { Verifier } from '../verifier.ts';
import type { CaKeyHolders } from './key-store.ts';

const proposeTimeoutMs: Ms = 10_000;
/** Longer than a change of voters waits for its majority. */
const reconfigureTimeoutMs: Ms = 15_000;

export interface IssuedCertificates {
  readonly certificates: readonly CertificateRecord[];
  /** The highest generation ever issued, including those of former members. */
  readonly highest: number;
}

export interface RolesDeps {
  readonly trust: Verifier;
  readonly clock: Clock;
  readonly workersMayLead: boolean;
  /** Signs; throws `role-not-certified` where this node is no master. */
  readonly issue: (claims: Claims) => Promise<string>;
  readonly members: () => readonly Certificate[];
  readonly leader: () => PeerId | null;
  /** Up to date with everything that was acknowledged. */
  readonly issued: () => Promise<IssuedCertificates>;
  readonly propose: (command: Command, timeoutMs: Ms) => Promise<CommandResult>;
  readonly reconfigure: (change: ConfigurationChange, timeoutMs: Ms) => Promise<void>;
  readonly transferLeadership: () => Promise<void>;
  readonly custody: CaKeyHolders;
  readonly event: EmitEvent;
}

export interface Roles {
  /** A null keeps the member's failure zone, or its rank within the role. */
  set(
    name: string,
    role: Role,
    zone?: string | null,
    rank?: number | null,
    check?: RoleCheck,
  ): Promise<RoleSet>;
}

const isSame = (a: Certificate, b: Certificate): boolean =>
  a.role === b.role &&
  a.rank === b.rank &&
  a.leads === b.leads &&
  a.votes === b.votes &&
  a.zone === b.zone;

export function createRoles(deps: RolesDeps): Roles {
  const { trust, clock } = deps;

  /**
   * Issues and commits a certificate with a generation above all earlier ones. Two masters may pick
   * the same generation at once. The loser retries with the next.
   */
  const certify = (claims: Claims): Promise<string> =>
    commit(
      (command) => deps.propose(command, proposeTimeoutMs),
      async () => {
        const { highest } = await deps.issued();
        const gen = Math.max(highest, claims.gen) + 1;
        const certificate = await deps.issue({ ...claims, gen });
        const command = { type: 'certificate.put', peer: claims.sub, generation: gen } as const;
        return { commands: [{ ...command, certificate }], result: () => certificate };
      },
    );

  /** Whether the newest certificate already matches. */
  async function isCertified(next: Certificate): Promise<boolean> {
    await trust.setIssued((await deps.issued()).certificates);
    const { certificate } = trust.judge(next.peerId);
    return certificate !== null && isSame(certificate, next);
  }

  async function record(next: Certificate): Promise<void> {
    const known = deps.members().find(({ peerId }) => peerId === next.peerId);
    if (known && isSame(known, next)) return;
    await deps.reconfigure({ type: 'role', member: next }, reconfigureTimeoutMs);
  }

  /**
   * A master that demotes another must stay a master itself. If two demote each other, the log
   * orders their member records, and the later one notices here, before it certifies.
   */
  async function mustStayMaster(member: Certificate, next: Certificate): Promise<void> {
    const { peerId: self, name } = trust.own().member;
    if (next.role === 'master' || next.peerId === self) return;
    if (deps.members().some(({ peerId, role }) => peerId === self && role === 'master')) return;
    await record(member);
    const why = `${name}, which was to certify it, is no longer a master`;
    throw new AgentError('conflict', `${member.name} stays a ${member.role}: ${why}`);
  }

  async function certifyAs(member: Certificate, next: Certificate): Promise<void> {
    if (await isCertified(next)) return;
    await mustStayMaster(member, next);
    const { peerId, name, role, zone } = next;
    const subject = { peerId, name, role, zone, rank: 0, workersMayLead: next.leads };
    const claims = claimsFor(trust.clusterId, subject, clock.wallMs());
    await certify({ ...claims, rank: next.rank });
  }

  /** A leader that loses the right to lead transfers leadership before anything changes. */
  async function transferIfNeeded(next: Certificate): Promise<boolean> {
    if (deps.leader() !== next.peerId || next.leads) return false;
    try {
      await deps.transferLeadership();
      return true;
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      const detail = `${next.name} is the leader and could not transfer leadership: ${message}`;
      throw new AgentError(code, detail, { cause: thrown });
    }
  }

  async function set(
    name: string,
    role: Role,
    zone: string | null = null,
    rank: number | null = null,
    check?: RoleCheck,
  ): Promise<RoleSet> {
    checkRank(role, rank);
    const member = deps.members().find((one) => one.name === name);
    if (member === undefined) throw unknownMember(name, deps.members());
    const { workersMayLead } = deps;
    const next = { ...inRole(member, role, workersMayLead, rank), zone: zone ?? member.zone };
    const { peerId } = next;
    const why = whyNotRole(deps.members(), peerId, next);
    if (why !== null) throw new AgentError('conflict', why);
    return role === 'master' ? change(member, next) : demote(member, next, check);
  }

  /** A demoted master deletes the CA key, so a remaining master must have it. */
  async function demote(
    member: Certificate,
    next: Certificate,
    check?: RoleCheck,
  ): Promise<RoleSet> {
    const { custody } = deps;
    const isOwn = next.peerId === trust.own().member.peerId;
    const isOver = isOwn ? custody.part() : null;
    try {
      const why = await (isOwn ? custody.whyKept() : custody.whyLost(next.peerId));
      if (why === null) {
        await check?.();
        return await change(member, next);
      }
      throw new AgentError(
        'conflict',
        `${member.name} stays a master: ${why}; start another master, or promote a member: ` +
          'role set NAME master',
      );
    } finally {
      isOver?.();
    }
  }

  async function change(member: Certificate, next: Certificate): Promise<RoleSet> {
    const { name, peerId, role, rank, zone } = next;
    const steps = [() => record(next), () => certifyAs(member, next)];
    if (next.votes && !member.votes) steps.reverse();
    const changed = !(isSame(member, next) && (await isCertified(next)));
    const handedOver = changed && (await transferIfNeeded(next));
    if (changed) for (const step of steps) await step();
    if (changed) deps.event('role-set', { name, peer: peerId, role, was: member.role, zone });
    return { name, peerId, role, rank, was: member.role, zone, changed, handedOver };
  }

  return { set };
}
