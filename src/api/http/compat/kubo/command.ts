/**
 * Turns the commands of kubo's RPC into routes. As in kubo, an argument may be in the query, be the
 * last segment of the path, or be a line of the body, where `ipfs` puts its standard input.
 */
import { Readable } from 'node:stream';
import type { NameOpening } from '../../server/name-tokens.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { command, type Kind } from '../command.ts';
import { partBytesOf } from '../multipart.ts';
import { malformed, type OptionRules, type Options, off, rpcPrefix } from '../options.ts';
import { withFiles } from '../uploads.ts';

const bodyArgumentsBytesMax = 1024 * 1024;

/** How many arguments a command takes. */
export interface Arity {
  readonly min: number;
  readonly max: number;
}
export const one: Arity = { min: 1, max: 1 };
export const optional: Arity = { min: 0, max: 1 };
export const two: Arity = { min: 2, max: 2 };
export const some: Arity = { min: 1, max: 10_000 };

export interface KuboCall extends Exchange {
  readonly args: readonly string[];
  readonly options: Options;
}

export interface RpcCommand {
  /** Its path below /api/v0/. */
  readonly name: string;
  readonly kind: Kind;
  /** Without it, the command ignores arguments. */
  readonly args?: Arity;
  readonly options?: readonly OptionRules[];
  /** Without it, the command refuses every token for one name. */
  readonly forOneName?: NameOpening;
  run(call: KuboCall): unknown;
}

const common: OptionRules = {
  // kubo-rpc-client also puts its own `headers` into the query.
  known: ['arg', 'stream-channels', 'timeout', 'api-auth', 'offline', 'local', 'debug', 'headers'],
  fixed: { encoding: ['json'], 'upgrade-cidv0-in-output': off },
  short: { enc: 'encoding', L: 'local', D: 'debug' },
};

const linesOfBody = (exchange: Exchange): Promise<string[]> =>
  withFiles(exchange, async (files) => {
    const { value: first } = await files.next();
    const bytes = await partBytesOf(first?.content ?? null, bodyArgumentsBytesMax, 'the input');
    return String(bytes).split(/\r?\n/).filter(Boolean);
  });

async function argumentsOf(
  { name, kind, args: arity }: RpcCommand,
  options: Options,
  exchange: Exchange,
): Promise<string[]> {
  if (arity === undefined) return [];
  const { params, body } = exchange.request;
  const { arg: inPath } = params as { arg?: string };
  const args = [...(inPath ? [inPath] : []), ...options.all('arg')];
  const isPiped = args.length < arity.min && kind !== 'upload' && body instanceof Readable;
  const all = isPiped ? args.concat(await linesOfBody(exchange)) : args;
  if (all.length >= arity.min && all.length <= arity.max) return all;
  const count = arity.min === arity.max ? arity.min : `${arity.min} to ${arity.max}`;
  throw malformed(`${name} takes ${count} of the argument arg, and got ${all.length}`);
}

export function routesOf(rpc: RpcCommand): Route[] {
  const url = rpcPrefix + rpc.name;
  const { forOneName } = rpc;
  const routes = (rpc.args === undefined ? [url] : [url, `${url}/{arg}`]).map((each) =>
    command('POST', each, rpc.kind, [common, ...(rpc.options ?? [])], async (options, exchange) =>
      rpc.run({ ...exchange, options, args: await argumentsOf(rpc, options, exchange) }),
    ),
  );
  return forOneName === undefined ? routes : routes.map((each) => ({ ...each, forOneName }));
}
