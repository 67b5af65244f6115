/**
 * Simulates an operator's certificate tasks, with the same steps as the agent: rotating the CA key,
 * retiring former keys, changing a member's role and revoking a key. Tasks run one at a time, each
 * until it is done.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { Certificate, Role } from '#base/wire/cluster/member.ts';
import { claimsOf, datedFrom, generationMax } from '#base/wire/trust/certificate.ts';
import { inRole, whyNotRole } from '#cluster/trust/rules/role-rules.ts';
import { type CertifiedNodes, firstKey } from './certified-nodes.ts';
import { sign } from './node-credentials.ts';
import type { Operator } from './operator.ts';
import { createSimProposer } from './proposer.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

export interface AuthorityActs {
  /** null: nothing is under way. */
  underWay(): string | null;
  rotate(): void;
  /** Retires former CA keys; with `force`, even if a member has no certificate from the new key. */
  retire(force: boolean): void;
  setRole(node: SimNode, role: Role): void;
  revoke(node: SimNode): void;
}

const tries = 5;
const againMs: Ms = 200;

export function createAuthorityActs(
  world: World,
  prng: Prng,
  { nodes, operator }: { readonly nodes: CertifiedNodes; readonly operator: Operator },
): AuthorityActs {
  const { queue } = world;
  const { clusterId } = present(world.nodes[0], 'a node');
  const person = createSimProposer(world, prng, () => world.nodes.filter((node) => node.admitted));
  let underWay: string | null = null;
  /** The newest CA key that was acknowledged. A master reads that before it signs. */
  let newest = firstKey;
  let keys = 1;

  const begin = (what: string): void => {
    underWay = what;
    world.trace.line(queue.nowMs(), () => `--- ${what}`);
  };
  const end = (): void => {
    underWay = null;
  };
  const propose = (command: Command, done: (result: CommandResult) => void): void =>
    person.run(command, Number.POSITIVE_INFINITY, (result) => done(present(result, 'a result')));

  const signers = (): SimNode[] =>
    nodes.signers().filter((node) => nodes.credentialsOf(node).signer() === newest);

  /** Calls `run` as soon as a master that can sign is running. */
  function withSigner(run: (by: SimNode) => void): void {
    const [by] = signers();
    if (by === undefined) queue.in(againMs, () => withSigner(run));
    else run(by);
  }

  /** Retries until applied. A leader that loses the right to lead transfers leadership first. */
  function record(next: Certificate, done: () => void): void {
    if (!next.leads && world.node(next.peerId)?.leads()) operator.transfer(null);
    operator.change({ type: 'role', member: next }, tries, (applied) => {
      if (applied) done();
      else record(next, done);
    });
  }

  /** A certificate above all that there were, in the log. */
  function certify(next: Certificate, generation: number, done: () => void): void {
    withSigner((by) => {
      const claims = datedFrom(claimsOf(clusterId, next, generation), nodes.wallMs(by));
      const certificate = sign(newest, claims);
      nodes.checks.onSigned(certificate);
      const command = { type: 'certificate.put', peer: next.peerId, generation } as const;
      propose({ ...command, certificate }, (result) => {
        if (result.ok) done();
        else certify(next, (result.version ?? generation) + 1, done);
      });
    });
  }

  return {
    underWay: () => underWay,
    rotate: () => {
      begin('another authority follows');
      withSigner((by) => {
        const others = signers().filter((node) => node !== by);
        const masters = world.nodes.filter((node) => node.certificate.role === 'master');
        // The key must not be lost with one machine.
        if (masters.length > 1 && others.length === 0) return end();
        keys += 1;
        const to = `key-${keys}`;
        for (const node of [by, ...others]) nodes.credentialsOf(node).secrets.add(to);
        const statement = sign(newest, { kind: 'succession', iss: clusterId, to });
        propose({ type: 'authority.put', kind: 'succession', statement }, () => {
          newest = to;
          end();
        });
      });
    },
    retire: (force) => {
      begin('former authorities end');
      withSigner((by) => {
        const former = nodes.credentialsOf(by).accepted().slice(0, -1);
        const members = world.nodes.filter((node) => node.admitted);
        const behind = members.some((node) => nodes.credentialsOf(node).own().by !== newest);
        if (former.length === 0 || (behind && !force)) return end();
        const statement = sign(newest, { kind: 'retirement', iss: clusterId, keys: former });
        propose({ type: 'authority.put', kind: 'retirement', statement }, end);
      });
    },
    setRole: (node, role) => {
      const leader = world.nodes.find((one) => one.leads());
      const members = leader?.core()?.status(leader.now()).configuration.members ?? [];
      const member = members.find(({ peerId }) => peerId === node.id);
      if (member === undefined || member.role === role) return;
      const next = inRole(member, role, true);
      if (whyNotRole(members, node.id, next) !== null) return;
      begin(`${node.id} becomes a ${role}`);
      nodes.checks.onGiven(next);
      // Rights are granted after the certificate has them, and removed before it loses them.
      if (next.votes && !member.votes) certify(next, 2, () => record(next, end));
      else record(next, () => certify(next, 2, end));
    },
    revoke: (node) => {
      begin(`${node.id} is revoked`);
      operator.change({ type: 'forget', peerId: node.id }, tries, (applied) => {
        if (!applied) {
          end();
          return;
        }
        node.admitted = false;
        withSigner(() => {
          const what = { sub: node.id, floor: generationMax };
          const statement = sign(newest, { kind: 'revocation', iss: clusterId, ...what });
          const row = { peer: node.id, name: node.id, floor: generationMax, reason: '' };
          propose({ type: 'certificate.revoke', ...row, statement }, end);
        });
      });
    },
  };
}
