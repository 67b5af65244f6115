/**
 * Delivers due notifications. Each receiver has its own request and its own back-off, so a slow one
 * delays no other. There is no queue: what is due follows from the alerts and their `sent` marks.
 * The members that have a receiver take turns after each failure, beginning with this node.
 */

import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { errorText, systemCode } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { StoredAlert, StoredDelivery } from '#base/wire/fleet/monitoring-rows.ts';
import { clipped } from '#base/words.ts';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';
import type { Alert, AlertReport } from '../api.ts';
import { alertIdOf, alertStateOf, isUnsent } from '../rules/alert-state.ts';
import { repeatMs } from './message.ts';
import {
  announcedOf,
  deliveryMsMax,
  type MemberReceivers,
  type Route,
  routesOf,
} from './receivers.ts';
import { type Refusal, refusalText } from './refusal.ts';
import type { SendThrough } from './relay.ts';

const retries: Backoff = { firstMs: 1000, maxMs: 60_000 };

export interface NotifierDeps {
  readonly receivers: readonly ReceiverConfig[];
  readonly self: string;
  readonly clock: Clock;
  readonly send: SendThrough;
  readonly shown: (alert: StoredAlert) => Alert;
  readonly isSilenced: (alert: StoredAlert) => boolean;
  /** `isNews` is false if it only repeats the last outcome, or only repeats alerts. */
  readonly onOutcome: (delivery: StoredDelivery, isNews: boolean) => void;
}

export interface Offer {
  /** For this node's receivers. */
  readonly local: readonly StoredAlert[];
  /** For those of the `others` too. */
  readonly shared?: readonly StoredAlert[];
  readonly others?: readonly MemberReceivers[];
  /** Only for an Alertmanager that has got them before. */
  readonly onlyRepeated?: readonly StoredAlert[];
}

export interface Notifier {
  /** Starts the deliveries that these alerts need. Pass all through `marked` first. */
  offer(offer: Offer): void;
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
  route: Route;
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

const idle = {
  isBusy: false,
  failures: 0,
  retryAtMs: 0,
  repeatAtMs: 0,
  last: null,
  deferred: null,
};

export function createNotifier(deps: NotifierDeps): Notifier {
  const { clock } = deps;
  const own = { name: deps.self, receivers: deps.receivers.map(announcedOf) };
  const receivers = new Map<string, Receiver>();
  const marks = new Map<string, StoredAlert['sent']>();
  const stopping = new AbortController();

  /** The receivers that this node and these members have. Idle others are forgotten. */
  function receiversOf(others: readonly MemberReceivers[]): Receiver[] {
    const current = routesOf([own, ...others]).map((route) => {
      const receiver = receivers.get(route.id) ?? { ...idle, route };
      receivers.set(route.id, receiver);
      return Object.assign(receiver, { route });
    });
    for (const [id, one] of receivers)
      if (!one.isBusy && !current.includes(one)) receivers.delete(id);
    return current;
  }

  async function attempt(
    receiver: Receiver,
    sender: string,
    alerts: StoredAlert[],
  ): Promise<Attempt> {
    const { route, deferred } = receiver;
    const batch = alerts.map((alert) => `${alertIdOf(alert)} ${alertStateOf(alert)}`).join();
    const only = deferred?.batch === batch ? deferred.to : null;
    const what = { id: route.id, only, alerts: alerts.map((alert) => deps.shown(alert)) };
    try {
      const work = (signal: AbortSignal): Promise<Refusal[]> => deps.send(sender, what, signal);
      const refusals = await withDeadline(
        deliveryMsMax(route.type),
        route.name,
        work,
        stopping.signal,
      );
      const later = refusals.filter(({ isTemporary }) => isTemporary).map((one) => one.recipient);
      receiver.deferred = later.length > 0 ? { batch, to: later } : null;
      const problem = refusals.length > 0 ? `${refusalText(refusals)}; the others got it` : null;
      return { isDone: later.length === 0, problem };
    } catch (thrown) {
      return { isDone: false, problem: errorText(thrown) || systemCode(thrown) };
    }
  }

  async function deliver(receiver: Receiver, alerts: StoredAlert[], hasNews: boolean) {
    const { route, failures, last } = receiver;
    const { id, name, type, senders } = route;
    const sender = senders[failures % senders.length] ?? deps.self;
    receiver.isBusy = true;
    const { isDone, problem } = await attempt(receiver, sender, alerts);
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
    const outcome = { ok, detail, atMs: clock.wallMs(), node: sender };
    receiver.last = { id, receiver: name, type, ...outcome };
    const isNews = (isDone && hasNews) || ok !== last?.ok;
    if (!stopping.signal.aborted) deps.onOutcome(receiver.last, isNews);
  }

  return {
    offer: ({ local, shared = [], others = [], onlyRepeated = [] }) => {
      const { monoMs } = clock.now();
      for (const receiver of receiversOf(others)) {
        if (receiver.isBusy || monoMs < receiver.retryAtMs || stopping.signal.aborted) continue;
        const { route } = receiver;
        const alerts = route.senders.includes(deps.self) ? [...shared, ...local] : shared;
        const isDue = (alert: StoredAlert) => isUnsent(alert, route, deps.isSilenced(alert));
        const hasNews = alerts.some(isDue);
        const repeats = route.type === 'alertmanager' && (hasNews || monoMs >= receiver.repeatAtMs);
        const isRepeated = (alert: StoredAlert) => repeats && alert.sent[route.id] === 'firing';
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
    deliveries: () => [...receivers.values()].flatMap(({ last }) => last ?? []),
    receivers: routesOf([own]).map(({ name, type }) => ({ receiver: name, type })),
    stop: () => stopping.abort(),
  };
}
