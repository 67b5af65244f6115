/**
 * The consensus messages that a certificate allows. A node that may not lead cannot send candidate
 * or leader messages. One that may not vote cannot vote or propose. Every member may fetch, read
 * and acknowledge.
 */
import type { Message } from './consensus-message.ts';
import type { Certificate } from './member.ts';

const leaderSpeech: ReadonlySet<Message['type']> = new Set([
  'pre-vote',
  'vote',
  'heartbeat',
  'append',
  'timeout-now',
  'takeover',
]);
const voterSpeech: ReadonlySet<Message['type']> = new Set(['pre-vote-reply', 'vote-reply']);

/** What the sender lacks for this message, in words; null: it is allowed. */
export function lacksRight(certificate: Certificate, message: Message): string | null {
  const { name, role, leads, votes } = certificate;
  if (leaderSpeech.has(message.type) && !leads)
    return `${name} is certified as ${role} and may not lead: ${message.type}`;
  // Such a node's HTTP API refuses writes too. A proposal could be any command, or remove members.
  if (message.type === 'propose' && !votes)
    return `${name} is certified as ${role} and may only read: ${message.type}`;
  // A non-voter may refuse a vote; only a grant needs the right.
  if (voterSpeech.has(message.type) && !votes && 'granted' in message && message.granted)
    return `${name} is certified as ${role} and may not vote: ${message.type}`;
  return null;
}
