/** Planted bugs of certificates and the CA, of backups, and of stalled machines. */
import type { PlantedBug } from './planted-bug.ts';

export const identityBugs: readonly PlantedBug[] = [
  {
    name: 'revoked-still-counts',
    what: 'a certificate of a revoked key counts as before',
    directed: 'a revoked key is heard by nobody',
    edits: [
      {
        file: 'base/wire/trust/certificate.ts',
        find: '  if (claims.gen < floor)\n',
        replace: '  if (claims.gen < floor && floor < generationMax)\n',
      },
    ],
  },
  {
    name: 'expired-still-counts',
    what: 'a certificate counts after its end',
    directed: 'a certificate that ran out counts for nothing',
    edits: [
      {
        file: 'base/wire/trust/certificate.ts',
        find: 'wallMs - exp * 1000 > clockToleranceMs;',
        replace: 'wallMs - exp * 1000 > clockToleranceMs * 1e6;',
      },
    ],
  },
  {
    name: 'renewed-at-the-end',
    what: 'a node asks for its next certificate when the last one is over',
    directed: 'certificates are renewed before they end',
    edits: [
      {
        file: 'cluster/trust/rules/renewal.ts',
        find: 'exp * 1000 - wallMs < renewBeforeMs;',
        replace: 'exp * 1000 - wallMs < -renewBeforeMs;',
      },
    ],
  },
  {
    name: 'retired-authority-counts',
    what: 'what a retired authority signed gives rights as before',
    edits: [
      {
        file: 'cluster/trust/rules/known-keys.ts',
        find: '  if (logged !== undefined) return logged.endIndex === null;\n',
        replace: '  if (logged !== undefined) return true;\n',
      },
    ],
  },
  {
    name: 'absentee-believes-nobody',
    what: 'who was away while the authority changed takes no proof of the new one',
    directed: 'who was away while the authority changed is heard again',
    edits: [
      {
        file: 'cluster/trust/rules/known-keys.ts',
        find: '&& keyCounts(known, offer.from);\n',
        replace: '&& keyCounts(known, offer.text);\n',
      },
    ],
  },
  {
    name: 'stolen-rights-renewed',
    what: 'a certificate of a retired authority is renewed with the rights that it claims',
    directed: 'a stolen secret that was retired makes no master',
    edits: [
      {
        file: 'cluster/trust/rules/renewal.ts',
        find: 'counts ? claims : claimsOf(',
        replace: 'counts || gen > 0 ? claims : claimsOf(',
      },
    ],
  },
  {
    name: 'old-role-counts',
    what: 'a member counts as what it shows, whatever the log made of it since',
    edits: [
      {
        file: 'cluster/trust/rules/certificate-policy.ts',
        find: 'return made && (!found || supersedes(made, found)) ? made : found;',
        replace: 'return made && !found ? made : found;',
      },
    ],
  },
  {
    name: 'new-log-in-an-old-term',
    what: 'the log of a restored cluster begins in a term before the state that it goes on from',
    edits: [
      {
        file: 'cluster/consensus/new-log.ts',
        find: '  const term = Math.max(after.term, termMin) + 1;\n',
        replace: '  const term = termMin + 1;\n',
      },
    ],
  },
  {
    name: 'another-cluster-heard',
    what: 'messages of another cluster are heard like those of the own one',
    edits: [
      {
        file: 'cluster/consensus/consensus.ts',
        find: "  if (message.cluster !== core.options.clusterId) return 'cluster-mismatch';\n",
        replace: '  if (message.cluster !== core.options.clusterId) return null;\n',
      },
    ],
  },
  {
    name: 'new-log-keeps-old-voters',
    what: 'the log of a new epoch or of a restored cluster begins with the voters of before',
    edits: [
      {
        file: 'cluster/consensus/new-log.ts',
        find: '{ ...known, voters: [peerId], outgoing',
        replace: '{ ...known, outgoing',
      },
    ],
  },
  {
    name: 'pause-outlives-its-cluster',
    what: 'a cluster that is made of a backup is paused because the old one was',
    edits: [
      {
        file: 'cluster/catalog/restore-fixup.ts',
        find: 'if (endsPause && pause !== null) pauses.remove(pause);',
        replace: 'if (endsPause && pause === undefined) pauses.remove(pause);',
      },
    ],
  },
  {
    name: 'restarted-voter-is-sound',
    what: 'a member may stop although the quorum would rest on one that is away',
    directed: 'a rolling restart that asks before each stop keeps the quorum',
    edits: [
      {
        file: 'cluster/prediction/votes.ts',
        find: "  if (cannotLead === 'unheard' || nowMs - lastAckMs > leaseMs) return false;\n",
        replace: "  if (cannotLead === 'unheard' && nowMs < lastAckMs) return false;\n",
      },
      {
        file: 'cluster/prediction/votes.ts',
        find: 'steadyMs >= promiseLengthMs(leaseMs);',
        replace: 'steadyMs >= 0 * promiseLengthMs(leaseMs);',
      },
    ],
  },
  {
    name: 'standstill-blames-others',
    what: 'who did not answer while the own process stood still is taken for dead',
    directed: 'one of 20 that stands still again and again blames nobody else',
    edits: [
      {
        file: 'cluster/health/rules/failure-detector.ts',
        find: '    forgiveStandstill(nowMs);\n',
        replace: '',
      },
      {
        file: 'cluster/health/rules/probes.ts',
        find: "        if (one.stage !== 'helped') continue;\n",
        replace: '',
      },
    ],
  },
];
