/** What members tell each other of their receivers, and who can therefore send to each receiver. */
import { hash } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { type AnnouncedReceiver, receiverNameMax } from '#base/wire/cluster/health-record.ts';
import { severities } from '#base/wire/fleet/alert-rules.ts';
import { clipped } from '#base/words.ts';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';

/** Each receiver leaves a mark on each alert, and the alerts must fit into one log entry. */
export const receiversMax = 32;

/** A mail takes several exchanges, and servers delay some on purpose. */
export const deliveryMsMax = (type: string): Ms => (type === 'email' ? 120_000 : 10_000);

export const receiverNameOf = ({ name, url }: ReceiverConfig): string => name ?? new URL(url).host;

/** The id is the same on every node that has this receiver. It is public, so it has no password. */
export function announcedOf(config: ReceiverConfig): AnnouncedReceiver {
  const { type, to = [], severity = 'info' } = config;
  const { host, pathname, search } = new URL(config.url);
  const id = hash('sha256', JSON.stringify([type, host, pathname, search, to])).slice(0, 12);
  const name = clipped(receiverNameOf(config), receiverNameMax).toWellFormed();
  return { id, name, type, severity };
}

export interface MemberReceivers {
  readonly name: string;
  readonly receivers: readonly AnnouncedReceiver[];
}

export interface Route extends AnnouncedReceiver {
  /** The members that have it, in the order given. */
  readonly senders: readonly string[];
}

/** One route for each receiver. It gets every alert that one of the members would send it. */
export function routesOf(members: readonly MemberReceivers[]): Route[] {
  const routes = new Map<string, Route>();
  for (const { name, receivers } of members)
    for (const receiver of receivers) {
      const known = routes.get(receiver.id) ?? { ...receiver, senders: [] };
      const isLower = severities.indexOf(receiver.severity) < severities.indexOf(known.severity);
      const { severity } = isLower ? receiver : known;
      routes.set(receiver.id, { ...known, severity, senders: [...known.senders, name] });
    }
  return [...routes.values()].slice(0, receiversMax);
}
