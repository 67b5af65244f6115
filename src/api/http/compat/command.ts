/** Defines the routes of the compatible ports. They are not part of /openapi.json or the client. */
import type { Exchange, Route, Verb } from '../server/route.ts';
import { multipartType } from './multipart.ts';
import { type OptionRules, type Options, optionsOf } from './options.ts';

/** An upload is a write with a multipart body. */
export type Kind = 'read' | 'write' | 'upload';
type Handler = (options: Options, exchange: Exchange) => unknown;

export function command(
  method: Verb,
  url: string,
  kind: Kind,
  rules: readonly OptionRules[],
  handle: Handler,
): Route {
  return {
    operationId: `${method} ${url}`,
    summary: '',
    method,
    url,
    access: kind === 'read' ? 'read' : 'write',
    ...(kind === 'upload' && { streams: [multipartType] }),
    answers: {},
    handle: async (exchange) => handle(optionsOf(exchange.request, rules), exchange),
  };
}

/** The releases whose answers these ports follow. Clients compare only the numbers in front. */
export const versionsOf = (own: string) => ({
  cluster: `1.1.6+bellwether.${own}`,
  // kubo's own suffixes follow a hyphen, and clients cut there.
  kubo: `0.43.2-bellwether.${own}`,
});
