/**
 * Delivers due notifications. Each receiver has its own request and its own back-off, so a slow one
 * delays no other. There is no queue: what is due follows from the alerts and their `sent` marks.
 */

import { hash } from 'node:crypto';
import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Ms } from '../../base/brand.ts';
import type { Clock } from '../../base/clock.ts';
import { errorText, systemCode } from '../../base/error.ts';
import { clipped } from '../../base/words.ts';
import type { ReceiverConfig } from '../../node/config/monitoring-schema.ts';
import { withDeadline } from '../../system/deadline.ts';
import type { Severity } from '../../wire/alert-rules.ts';
import type { StoredAlert, StoredDelivery } from '../../wire/monitoring-rows.ts';
import type { AlertReport } from '../api.ts';
import { alertIdOf, alertStateOf, isUnsent } from '../rules/alert-state.ts';
import { repeatMs } from './message.ts';
import { type Refusal, refusalText } from './refusal.ts';

/** A mail takes several exchanges, and servers delay some on purpose. */
const mailMsMax: Ms = 120_000;
const postMsMax: Ms = 10_000;
const retries: Backoff = { firstMs: 1000, maxMs: 60_000 };

export interface NotifierDeps {
  readonly receivers: readonly ReceiverConfig[];
  readonly self: string;
  readonly clock: Clock;
  readonly send: (
    to: ReceiverConfig,
    alerts: StoredAlert[],
    signal: AbortSignal,
  ) => Promise<Refusal[]>;
  readonly isSilenced: (alert: StoredAlert) => boolean;
  /** `isNews` is false if it only repeats the last outcome, or only repeats alerts. */
  readonly onOutcome: (delivery: StoredDelivery, isNews: boolean) => void;
}

export interface Notifier {
  /**
   * Starts the deliveries that these alerts need. Those in `onlyRepeated` go only to Alertmanager
   * if it has got them before. Pass all through `marked` first.
   */
  offer(alerts: readonly StoredAlert[], onlyRepeated?: readonly StoredAlert[]): void;
  /** The alerts with the marks of this node's deliveries, which may not be committed yet. */
  marked(alerts: readonly StoredAlert[]): StoredAlert[];
  /** Forgets the delivery state of every alert but these. */
  retain(alerts: readonly StoredAlert[]): void;
  /** The last attempt for each receiver. */
  deliveries(): StoredDelivery[];
  readonly receivers: AlertReport['receivers'];
  /** Aborts running deliveries. */
  stop(): void;
}

interface Receiver {
  readonly config: ReceiverConfig;
  /** The same on every node that has this receiver. */
  readonly id: string;
  readonly name: string;
  readonly severity: Severity;
  isBusy: boolean;
  failures: number;
  retryAtMs: Ms;
  repeatAtMs: Ms;
  last: StoredDelivery | null;
  /** The recipients that the mail server has put off, while the others have got this batch. */
  deferred: { readonly batch: string; readonly to: string[] } | null;
}

interface Attempt {
  /** No recipient is left that a retry could reach. */
  readonly isDone: boolean;
  /** null if every recipient got the notification. */
  readonly problem: string | null;
}

function receiverOf(config: ReceiverConfig): Receiver {
  const { type, to = [], name, severity = 'info' } = config;
  // The id is public, so the password is left out of it.
  const { host, pathname, search } = new URL(config.url);
  const id = hash('sha256', JSON.stringify([type, host, pathname, search, to])).slice(0, 12);
  const idle = { isBusy: false, failures: 0, retryAtMs: 0, repeatAtMs: 0, last: null };
  return { config, id, name: name ?? host, severity, ...idle, deferred: null };
}

export function createNotifier(deps: NotifierDeps): Notifier {
  const { clock } = deps;
  const receivers = [...new Map(deps.receivers.map(receiverOf).map((r) => [r.id, r])).values()];
  const marks = new Map<string, StoredAlert['sent']>();
  const stopping = new AbortController();

  async function attempt(receiver: Receiver, alerts: StoredAlert[]): Promise<Attempt> {
    const { config, name, deferred } = receiver;
    const batch = alerts.map((alert) => `${alertIdOf(alert)} ${alertStateOf(alert)}`).join();
    const to = deferred?.batch === batch ? { ...config, to: deferred.to } : config;
    const msMax = config.type === 'email' ? mailMsMax : postMsMax;
    try {
      const work = (signal: AbortSignal): Promise<Refusal[]> => deps.send(to, alerts, signal);
      const refusals = await withDeadline(msMax, name, work, stopping.signal);
      const later = refusals.filter(({ isTemporary }) => isTemporary).map((one) => one.recipient);
      receiver.deferred = later.length > 0 ? { batch, to: later } : null;
      const problem = refusals.length > 0 ? `${refusalText(refusals)}; the others got it` : null;
      return { isDone: later.length === 0, problem };
    } catch (thrown) {
      return { isDone: false, problem: errorText(thrown) || systemCode(thrown) };
    }
  }

  async function deliver(receiver: Receiver, alerts: StoredAlert[], hasNews: boolean) {
    const { config, id, name, last } = receiver;
    receiver.isBusy = true;
    const { isDone, problem } = await attempt(receiver, alerts);
    const { monoMs } = clock.now();
    receiver.isBusy = false;
    receiver.failures = isDone ? 0 : receiver.failures + 1;
    receiver.retryAtMs = isDone ? 0 : monoMs + backoffMs(retries, receiver.failures);
    if (isDone) receiver.repeatAtMs = monoMs + repeatMs;
    for (const alert of isDone ? alerts : [])
      marks.set(alertIdOf(alert), { ...marks.get(alertIdOf(alert)), [id]: alertStateOf(alert) });
    const sent = `${alerts.length} ${alerts.length === 1 ? 'alert' : 'alerts'} delivered`;
    const ok = problem === null;
    const detail = clipped(problem ?? sent, 200).toWellFormed();
    const outcome = { ok, detail, atMs: clock.wallMs(), node: deps.self };
    receiver.last = { id, receiver: name, type: config.type, ...outcome };
    const isNews = (isDone && hasNews) || ok !== last?.ok;
    if (!stopping.signal.aborted) deps.onOutcome(receiver.last, isNews);
  }

  return {
    offer: (alerts, onlyRepeated = []) => {
      const { monoMs } = clock.now();
      for (const receiver of receivers) {
        if (receiver.isBusy || monoMs < receiver.retryAtMs || stopping.signal.aborted) continue;
        const isDue = (alert: StoredAlert) => isUnsent(alert, receiver, deps.isSilenced(alert));
        const hasNews = alerts.some(isDue);
        const repeats =
          receiver.config.type === 'alertmanager' && (hasNews || monoMs >= receiver.repeatAtMs);
        const isRepeated = (alert: StoredAlert) => repeats && alert.sent[receiver.id] === 'firing';
        const batch = [
          ...alerts.filter((alert) => isDue(alert) || isRepeated(alert)),
          ...onlyRepeated.filter(isRepeated),
        ];
        if (batch.length > 0) void deliver(receiver, batch, hasNews);
      }
    },
    marked: (alerts) =>
      alerts.map((alert) => {
        const own = Object.entries(marks.get(alertIdOf(alert)) ?? {});
        // Another leader may have sent the resolution since.
        const newer = own.filter(([id]) => alert.sent[id] !== 'resolved');
        return { ...alert, sent: { ...alert.sent, ...Object.fromEntries(newer) } };
      }),
    retain: (alerts) => {
      const ids = new Set(alerts.map(alertIdOf));
      for (const id of marks.keys()) if (!ids.has(id)) marks.delete(id);
    },
    deliveries: () => receivers.flatMap(({ last }) => last ?? []),
    receivers: receivers.map(({ name, config }) => ({ receiver: name, type: config.type })),
    stop: () => stopping.abort(),
  };
}
