/** The `alerts`, `history` and `tracing` sections of the configuration. */
import { z } from 'zod';
import {
  type AlertRules,
  defaultRules,
  perRule,
  type RuleName,
  ruleDefinitions,
  severities,
} from '../../wire/alert-rules.ts';

const receiverTypes = ['webhook', 'slack', 'alertmanager', 'email'] as const;

const severity = z.enum(severities, { error: `must be one of ${severities.join(', ')}` });
const mailAddress = z
  .string()
  .max(254)
  .regex(/^[^\s@<>,]+@[^\s@<>,]+$/, 'must be a mail address');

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

function receiverIssue({ type, url, from, to }: ReceiverConfig): string | null {
  const scheme = type === 'email' ? 'smtp' : 'http';
  const parsed = URL.parse(url);
  // The URL is not repeated, because it may hold a secret.
  if (!parsed?.hostname || ![`${scheme}:`, `${scheme}s:`].includes(parsed.protocol))
    return `url: must be a URL that starts with ${scheme}:// or ${scheme}s://`;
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
