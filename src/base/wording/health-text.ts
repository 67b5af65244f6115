/** The codes of health, of a degraded node and of warnings in words. */
import { daemonTitle } from './daemon-text.ts';
import { type CodeOf, capitalized, phrasesOf, spaced } from './phrases.ts';

/** What lowers a health score, for places that lack the reason's own detail. */
export const healthReasonText = phrasesOf({
  'store-not-writable': 'its log or catalog cannot be written',
  'disk-stalled': 'its disk completes no write',
  'identity-clash': 'another machine runs with its key',
  corrupt: "its log contradicts the leader's",
  'event-loop-stalled': 'its agent stalled for a second or more',
  'event-loop-slow': 'its agent responds slowly',
  'content-down': 'its content store does not run',
  'content-failed': 'its content store could not be opened',
  'content-unwritable': 'its content store fails every write',
  'content-link-silent': 'a content connection carries no answers',
  'kubo-collecting': 'kubo runs a long garbage collection',
  'block-damaged': 'a stored block is damaged',
  'file-unusable': 'a file in its data folder is unusable',
  'handshakes-fail': 'its handshakes with other members fail',
  'loop-failing': 'some of its background work keeps failing',
  'no-leader': 'it knows no leader',
  'leader-rarely-acts': 'it leads, but rarely holds its lease',
  'log-behind': "its copy of the log is behind the leader's",
  'indexing-stalled': 'indexing makes no progress',
  'dht-unreachable': 'it cannot reach the IPFS network',
  'gateway-unusable': 'IPFS nodes cannot fetch from its gateway',
  'turn-overdue': 'a daemon is not back from a planned restart',
  'previous-key': 'a daemon still uses the previous network key or secret',
  'unknown-peer': 'a daemon has a peer that belongs to no member',
  'unmanaged-peer': 'an ipfs-cluster peer that no agent manages is connected',
  'kubo-public': 'kubo is on the public IPFS network, and no setting consents to that',
  'kubo-private': 'something needs the public IPFS network, and kubo is private',
  'writes-refused': 'writes to a name get too few copies',
  'announcements-overdue': 'its announcements to the IPFS network are overdue',
  'disk-full': 'its disk is full',
  'disk-low': 'its disk is nearly full',
  'memory-high': 'its memory is nearly used up',
  'no-peers': 'it is connected to no other member',
  'low-connectivity': 'fewer than half of its links are open',
  'undiscovered-members': 'it lacks the addresses of some members',
  'slow-round-trips': 'its network is slow',
  'gossip-undelivered': 'it receives no gossip',
  'mesh-link-silent': 'a mesh connection carries no answers',
  'packets-lost': 'a link loses full-sized packets',
  'one-sided-link': 'a link works in only one direction',
  'daemon-stopped': 'it is not running',
  'daemon-crash-loop': 'it keeps crashing',
  'daemon-cooling-down': 'it has failed and waits for its next start',
  'daemon-unresponsive': 'it does not answer',
  'daemon-starting': 'it is starting',
  'daemon-no-progress': 'it makes no progress',
  'daemon-check-failed': 'it failed a check',
  'daemon-behind': 'it is behind the chain',
  'daemon-no-peers': 'it has no peers',
  'daemon-leader-disconnected': 'it is connected to no trusted peer',
  'daemon-pinset-behind': 'it lacks some pins',
  'daemon-cut-off': 'it is cut off from the other members',
  'daemon-unwritable': 'it takes no pin',
  'daemon-slow': 'it answers slowly',
  'daemon-pins-stalled': 'it has pins that make no progress',
  'daemon-restarting': 'it is being restarted as planned',
  'daemon-problem-lasts': 'it has a problem that lasts',
});
export type HealthReasonCode = CodeOf<typeof healthReasonText>;

/** Events store a reason as `COMPONENT: CODE`. The component is named only if it is a daemon. */
export function storedReasonText(stored: string): string {
  const [component = '', code = component] = stored.split(': ');
  const text = healthReasonText(code);
  return code.startsWith('daemon-') ? text.replace(/^it\b/, daemonTitle(component)) : text;
}

/** Why a node takes no changes. */
export const degradedReasonText = phrasesOf({
  'store-failed': 'this node cannot write to its data folder',
  corrupt: "this node's log contradicts the leader's",
  'identity-clash': "another machine runs with this node's key",
  version: "this node's release is too old for the log",
  'not-joined': 'this node is not a member',
  'no-quorum': 'there is no quorum',
  'no-leader': 'an election is running, or this node cannot reach the leader',
  'leader-unheard': 'this node does not hear the leader',
  unknown: 'this node cannot tell its state',
});

/** A member's alarm, as a label beside its state. */
export const alarmLabel = phrasesOf(
  { corrupt: 'corrupt log', 'identity-clash': 'key in use twice' },
  spaced,
);

/** The heading of a warning, whose own detail and remedy follow. */
export const warningTitle = phrasesOf(
  {
    'no-master': 'No master',
    'only-leader': 'Only one node can lead',
    'only-master': 'Only one master',
    'content-not-announced': 'Content port not announced',
    'zone-holds-majority': 'One zone holds the majority',
    'rank-not-certified': 'Rank not certified',
    'zone-not-certified': 'Zone not certified',
    'not-dialable': 'Cannot be dialled',
    'daemons-missing': 'Daemons missing',
    'stored-twice': 'Content stored twice',
    'store-unavailable': 'Store unavailable',
    'catalog-unreadable': 'Catalog unreadable',
    'damage-repaired': 'Damage repaired',
    'log-went-backwards': 'Log entries lost',
    'tls-certificate': 'TLS certificate',
    revoked: 'Certificate revoked',
  },
  (code) => capitalized(spaced(code)),
);
