/** The incidents that come from the members' health records. */
import type { Severity } from '#base/wire/fleet/alert-rules.ts';
import { consentLine } from '#base/wording/daemon-text.ts';
import { recoveryLink, run } from './incident-text.ts';
import { type Incident, isDown, type Situation } from './situation.ts';

const linkAdvice =
  'A silent connection is closed and dialled again. If this lasts or returns, check the ' +
  'firewall or NAT between them.';

/** The reasons of a health score that are incidents of their own, with what follows from each. */
const reasonTexts = new Map<string, { severity: Severity; advice: string }>([
  ['content-link-silent', { severity: 'warning', advice: linkAdvice }],
  ['mesh-link-silent', { severity: 'warning', advice: linkAdvice }],
  [
    'content-failed',
    {
      severity: 'critical',
      advice:
        'Its content store does not run, and is started again. If this lasts and a file is ' +
        "the cause, give the agent's user access to it, or repair the disk.",
    },
  ],
  [
    'content-unwritable',
    {
      severity: 'critical',
      advice:
        'Its content store fails every write, so it takes no adds or copies. Check that its disk ' +
        "is mounted for writing and has inodes and quota, and that the agent's user may write.",
    },
  ],
  [
    'block-damaged',
    {
      severity: 'warning',
      advice:
        'The block is fetched again from any node that has it. If this lasts, repair the disk or ' +
        `its permissions, and add the content again; ${run('pin ls --state under-replicated')} ` +
        `shows which, and ${run('pin verify CID')} lists its damaged paths.`,
    },
  ],
  [
    'file-unusable',
    {
      severity: 'warning',
      advice: `Repair or replace the file as ${recoveryLink('A stored file is damaged')} says.`,
    },
  ],
  [
    'handshakes-fail',
    {
      severity: 'critical',
      advice:
        'If its network.key differs from that of the other members, copy theirs and restart, ' +
        'unless it was removed: the others then have a new key.',
    },
  ],
  [
    'leader-rarely-acts',
    {
      severity: 'warning',
      advice:
        'Its heartbeats are answered too late, so copies are placed and repaired slowly. Relieve ' +
        'its uplink and its CPU, set timing.preset to wan on all nodes, or run ' +
        `${run('switchover')}.`,
    },
  ],
  [
    'log-behind',
    {
      severity: 'warning',
      advice:
        'What it shows is old, and its writes may time out. Use another node, write less, or set ' +
        'content.sendBytesPerSecond if copies fill the link.',
    },
  ],
  [
    'indexing-stalled',
    {
      severity: 'warning',
      advice: `Search lacks new content until that ends. Run ${run('index status')}.`,
    },
  ],
  [
    'dht-unreachable',
    {
      severity: 'warning',
      advice: 'Announcements wait. Check ipfsNetwork.bootstrap, and that it may dial out by TCP.',
    },
  ],
  [
    'gateway-unusable',
    {
      severity: 'warning',
      advice:
        'IPFS nodes cannot fetch what is public. gateway.url must lead to the gateway by HTTPS ' +
        'and HTTP/2, also from this node.',
    },
  ],
  [
    'announcements-overdue',
    { severity: 'warning', advice: `Run ${run('public')} on that node to see which.` },
  ],
  [
    'kubo-public',
    {
      severity: 'critical',
      advice:
        'If it has copies, it goes on storing; otherwise it gets none. Give it a swarm.key, or ' +
        `consent with \`${consentLine}\` and restart the agent.`,
    },
  ],
  [
    'kubo-private',
    {
      severity: 'warning',
      advice:
        "Use the agent's own client of that network (docs/ipfs-network.md), or set " +
        '`daemons.ipfs.privateNetwork`: true accepts this, and false publishes all copies in kubo.',
    },
  ],
  [
    'kubo-collecting',
    { severity: 'info', advice: 'It gives way to adds and copies, unless space is short.' },
  ],
]);

export const healthReasons = ({ members }: Situation): Incident[] =>
  members.flatMap(({ name, record }) =>
    (record?.reasons ?? []).flatMap(({ code, detail }) => {
      const told = reasonTexts.get(code);
      if (told === undefined) return [];
      const text = `On ${name}: ${detail}. ${told.advice}`;
      return { code, severity: told.severity, nodes: [name], forMs: null, text };
    }),
  );

/** Unhealthy members that no other incident names. A degraded cluster lowers every score. */
export function membersUnhealthy(situation: Situation, told: readonly Incident[]): Incident[] {
  if (situation.degradedReason !== null) return [];
  return situation.members
    .filter((member) => member.record?.grade === 'unhealthy' && !isDown(member))
    .filter(({ name }) => !told.some(({ nodes }) => nodes.includes(name)))
    .map(({ name, record }) => {
      const why = record?.reasons[0]?.detail;
      const text = `${name} is unhealthy${why ? `: ${why}` : ''}. Run ${run(`health ${name}`)}.`;
      return { code: 'unhealthy', severity: 'warning', nodes: [name], forMs: null, text };
    });
}
