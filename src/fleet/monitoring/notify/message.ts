/** Formats a notification for each type of receiver. */

import type { Ms } from '#base/brand.ts';
import { timeText } from '#base/system/time-text.ts';
import type { Alert } from '../api.ts';

/** The body of a webhook's POST. */
export interface Notification {
  readonly alerts: readonly Alert[];
  readonly cluster: string;
  /** The sending node. */
  readonly sender: string;
}

/** Alertmanager resolves an alert that is not repeated, so a firing one is posted this often. */
export const repeatMs: Ms = 60_000;

const titleOf = ({ state, rule, node }: Alert): string =>
  `[${state.toUpperCase()}] ${rule}${node === null ? '' : ` on ${node}`}`;

const linesOf = ({ alerts }: Notification): string[] =>
  alerts.map((one) => `${titleOf(one)} (${one.severity}, since ${one.since}): ${one.detail}`);

export function mailOf(notification: Notification): { subject: string; text: string } {
  const { alerts, cluster, sender } = notification;
  const more = alerts.length > 1 ? ` and ${alerts.length - 1} more` : '';
  return {
    subject: `${alerts.slice(0, 1).map(titleOf).join()}${more} (${cluster})`,
    text: `${linesOf(notification).join('\n')}\n\nSent by ${sender} of ${cluster}.\n`,
  };
}

export function slackMessageOf(notification: Notification): object {
  const text = [`Alerts of ${notification.cluster}`, ...linesOf(notification)].join('\n');
  // Unescaped, `<!channel>` in a detail would be a mention.
  const escaped = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return { text: escaped, mrkdwn: false };
}

/** The body for Alertmanager's `POST /api/v2/alerts`. */
export const alertmanagerBodyOf = ({ alerts, cluster }: Notification, wallMs: Ms): object[] =>
  alerts.map(({ rule, severity, node, detail, since, resolvedAt }) => ({
    labels: { alertname: rule, severity, cluster, ...(node === null ? {} : { node }) },
    annotations: { summary: detail },
    startsAt: since,
    endsAt: resolvedAt ?? timeText(wallMs + 5 * repeatMs),
  }));
