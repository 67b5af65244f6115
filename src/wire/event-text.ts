/** Puts an event into words, for the dashboard and the `events` command. */

export interface AnyEvent {
  readonly seq: number;
  readonly at: string;
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
}

export interface EventText {
  readonly title: string;
  /** Why it happened; empty if the event does not say. */
  readonly cause: string;
  readonly level: 'bad' | 'warn' | 'good' | 'plain';
}

type Data = AnyEvent['data'];

const spaced = (code: unknown): string => String(code).replace(/[-.]/g, ' ');

const titles: Readonly<Record<string, (data: Data) => string>> = {
  started: ({ version }) => `Agent started, version ${version}`,
  stopping: () => 'Agent is stopping',
  updated: ({ from, version }) => `Updated from ${from} to ${version}`,
  'update-rolled-back': ({ version }) => `The update to ${version} was rolled back`,
  failure: ({ what }) => `Failure: ${what}`,
  'state-changed': ({ leader, term, state }) =>
    leader === null ? `No leader; this node is a ${state}` : `${leader} leads in term ${term}`,
  'acting-changed': ({ acting }) => `This node ${acting ? 'acts' : 'stopped acting'} as leader`,
  'configuration-changed': ({ voters }) => `Voters: ${[voters].flat().join(', ')}`,
  ballot: ({ kind, term, won }) => `This node ${won ? 'won' : 'lost'} a ${kind} in term ${term}`,
  takeover: ({ from, to }) => `Leadership goes from ${from} to ${to} by rank`,
  'member-alive': ({ name }) => `${name} is alive`,
  'member-suspect': ({ name }) => `${name} does not answer`,
  'member-failed': ({ name }) => `${name} has failed`,
  'member-left': ({ name }) => `${name} has stopped`,
  'health-changed': ({ to, score }) => `This node is ${to}, score ${score}`,
  'api-token-created': ({ id, scope, by }) => `API token ${id} (${scope}) was created by ${by}`,
  'api-token-revoked': ({ id, scope, by }) => `API token ${id} (${scope}) was revoked by ${by}`,
  'tls-certificate-reloaded': ({ expiresAt }) => `New TLS certificate, valid until ${expiresAt}`,
  'tls-certificate-refused': () => 'The new TLS certificate was refused',
  'drain.set': () => 'A drain has begun',
  'drain.clear': () => 'A drain has ended',
  'pause.set': ({ owner }) => `The cluster was paused by ${owner}`,
  'pause.clear': () => 'The cluster was resumed',
  'copies-short': ({ pins }) => `Pins that lack nodes for their copies: ${pins}`,
  standing: ({ draining, paused }) =>
    `This node is ${draining ? 'draining' : 'in service'}${paused ? ', and paused' : ''}`,
};

const levels: readonly (readonly [RegExp, EventText['level']])[] = [
  [/fail|died|corrupt|clash|backwards|firing|rolled-back|alert$/, 'bad'],
  [/suspect|refused|short|unresponsive|degraded|damage|resigned|apart|deaf/, 'warn'],
  [/alive|ready|recovered|restored|resolved|started|^updated/, 'good'],
];

function causeOf({ reason, why, cause, detail, error, reasons, note, trouble }: Data): string {
  const code = (reason as { code?: unknown } | null)?.code ?? reason;
  return [code, why, cause, detail, error, reasons, note, trouble]
    .flat()
    .filter((part): part is string => typeof part === 'string' && part !== '')
    .map((part) => (/^[a-z-]+$/.test(part) ? spaced(part) : part))
    .join('; ')
    .replace(/\b12D3KooW\w{38}(\w{6})\b/g, 'peer …$1');
}

export function eventText({ type, data }: AnyEvent): EventText {
  const subject = data.daemon ?? data.rule ?? data.name ?? data.node ?? data.key ?? data.cid;
  const plain = spaced(type).replace(/^./, (letter) => letter.toUpperCase());
  const general = typeof subject === 'string' ? `${plain}: ${subject}` : plain;
  return {
    title: Object.hasOwn(titles, type) ? (titles[type]?.(data) ?? general) : general,
    cause: causeOf(data),
    level: levels.find(([pattern]) => pattern.test(type))?.[1] ?? 'plain',
  };
}
