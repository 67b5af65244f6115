/** The `alerts`, `history` and `tracing` sections of the configuration. */
import { z } from 'zod';
import {
  type AlertRules,
  defaultRules,
  perRule,
  type RuleName,
  ruleDefinitions,
  severities,
} from '#base/wire/fleet/alert-rules.ts';
import { encodePassword } from './as-typed.ts';

const receiverTypes = ['webhook', 'slack', 'alertmanager', 'email'] as const;

const severity = z.enum(severities, { error: `must be one of ${severities.join(', ')}` });
const mailbox = /^(?:([^<>\p{Cc}]*)<([^\s@<>,]+@[^\s@<>,]+)>|([^\s@<>,]+@[^\s@<>,]+))$/u;
const mailAddress = z
  .string()
  .max(254)
  .regex(mailbox, 'must be a mail address, such as ops@example.org or Ops <ops@example.org>');

/** Splits a checked address into its display name, which may be empty, and the address itself. */
export function mailboxOf(text: string): { name: string; address: string } {
  const [, name = '', address = text] = mailbox.exec(text) ?? [];
  return { name: name.trim().replace(/^"(.*)"$/, '$1'), address };
}

const receiverSchema = z.strictObject({
  type: z.enum(receiverTypes, { error: `must be one of ${receiverTypes.join(', ')}` }),
  /** http(s), or smtp(s) for email. It may hold a user and a password. */
  url: z.string().max(2048),
  /** Shown in place of the URL. @default its host and port */
  name: z.string().min(1).max(63).optional(),
  /** Alerts below this severity are not sent. @default info */
  severity: severity.optional(),
  /** A file with the password of the URL's user or, without a user, a bearer token. */
  secretFile: z.string().min(1).optional(),
  /** A PEM file with the CAs that are trusted for this receiver, in place of the default ones. */
  caFile: z.string().min(1).optional(),
  from: mailAddress.optional(),
  to: z.array(mailAddress).min(1).max(50).optional(),
});
export type ReceiverConfig = Readonly<z.infer<typeof receiverSchema>>;

const forError = 'must be 0 to 604800000';
const ruleWithoutThreshold = z.strictObject({
  enabled: z.boolean().optional(),
  severity: severity.optional(),
  forMs: z.int(forError).min(0, forError).max(604_800_000, forError).optional(),
});

function ruleSchema(name: RuleName) {
  const { unit } = ruleDefinitions[name];
  if (unit === undefined) return ruleWithoutThreshold.optional();
  const max = unit === 'percent' ? 100 : 1_000_000_000;
  const error = `must be 0 to ${max} (${unit})`;
  const threshold = z.number(error).min(0, error).max(max, error).optional();
  return ruleWithoutThreshold.extend({ threshold }).optional();
}

export const alertsSchema = z.strictObject({
  receivers: z.array(receiverSchema).max(16).default([]),
  rules: z.strictObject(perRule(ruleSchema)).optional(),
});

export interface AlertsConfig {
  readonly receivers: readonly ReceiverConfig[];
  readonly rules: AlertRules;
}

export const completeAlerts = ({
  receivers,
  rules,
}: z.infer<typeof alertsSchema>): AlertsConfig => ({
  receivers,
  rules: perRule((name) => Object.assign({}, defaultRules[name], rules?.[name])),
});

/** The URL is not repeated, because it may hold a secret. */
function urlIssue({ type, url }: ReceiverConfig): string | null {
  const scheme = type === 'email' ? 'smtp' : 'http';
  if (!new RegExp(`^\\s*${scheme}s?:`, 'i').test(url))
    return `must be a URL that starts with ${scheme}:// or ${scheme}s://`;
  const parsed = URL.parse(url);
  // A /, ? or # in a password ends the host early. The @ then makes the URL invalid, or lands in
  // what follows the host. A webhook's path or query may have an @ of its own.
  const after = type === 'email' ? `${parsed?.pathname}${parsed?.search}` : '';
  if ((parsed === null ? url : `${after}${parsed.hash}`).includes('@'))
    return `${encodePassword}, or put the password in secretFile`;
  if (!parsed?.hostname) return 'has no valid host and port';
  const hasPath = parsed.pathname.length > 1 || parsed.hash !== '';
  return type === 'email' && hasPath ? 'a mail URL has no path and no fragment' : null;
}

function receiverIssue(receiver: ReceiverConfig): string | null {
  const { type, from, to } = receiver;
  const issue = urlIssue(receiver);
  if (issue !== null) return `url: ${issue}`;
  if (type !== 'email') return from || to ? `${from ? 'from' : 'to'}: only for type email` : null;
  return from && to ? null : `${from ? 'to' : 'from'}: type email needs it`;
}

export const alertsIssues = ({ receivers }: AlertsConfig): string[] =>
  receivers.flatMap((receiver, at) => {
    const issue = receiverIssue(receiver);
    return issue === null ? [] : [`alerts.receivers.${at}.${issue}`];
  });

const mebibyte = 1024 * 1024;

export const historySchema = z.strictObject({
  /** The most that the history takes on disk. */
  storeBytesMax: z
    .int()
    .min(4 * mebibyte)
    .default(64 * mebibyte),
});

export const tracingSchema = z.strictObject({
  /** The base URL of an OTLP/HTTP collector; null: no traces. */
  endpoint: z
    .url({ protocol: /^https?$/, error: 'must be an http or https URL' })
    .nullable()
    .default(null),
  /** The share of traces that are recorded. */
  sampleRatio: z.number().min(0).max(1).default(1),
});
