/**
 * A client for the Filecoin JSON-RPC 2.0 API (/rpc/v1) of Lotus and Forest. An optional method that
 * is missing, refused, malformed or slow loses only its own field, so it never causes a restart.
 * The probe fails if the node gives no usable response to the chain head call.
 */

import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { clipped } from '#base/words.ts';
import type { DaemonClient } from '../daemon-client.ts';

const bytesMax = 16 * 1024 * 1024;
const textMax = 200;

const answerSchema = z.object({
  result: z.unknown().optional(),
  error: z.object({ code: z.number(), message: z.string() }).nullish(),
});

export type RpcAnswer<T> =
  | { readonly type: 'value'; readonly value: T }
  /** The node has no such method. */
  | { readonly type: 'missing' }
  | { readonly type: 'refused'; readonly code: number; readonly text: string }
  /** No answer in time, or none that could be understood. */
  | { readonly type: 'useless' };

const methodNotFound = -32601;

/** How long a probe waits for its optional calls. */
const extrasMsMax: Ms = 3500;

export interface LotusRpc {
  ask<T>(method: string, params: readonly unknown[], schema: z.ZodType<T>): Promise<RpcAnswer<T>>;
  /** Like `ask`, for a required call. Throws if the node gives no usable response. */
  need: LotusRpc['ask'];
}

export function createLotusRpc(client: DaemonClient, signal: AbortSignal): LotusRpc {
  const extras = AbortSignal.any([signal, AbortSignal.timeout(extrasMsMax)]);
  let id = 0;

  async function call<T>(
    { method, params }: { method: string; params: readonly unknown[] },
    schema: z.ZodType<T>,
    until: AbortSignal,
  ): Promise<RpcAnswer<T>> {
    id += 1;
    const { result, error } = await client.json(answerSchema, {
      method: 'POST',
      path: '/rpc/v1',
      body: { jsonrpc: '2.0', id, method, params },
      signal: until,
      bytesMax,
    });
    if (error) {
      if (error.code === methodNotFound) return { type: 'missing' };
      return { type: 'refused', code: error.code, text: clipped(error.message, textMax) };
    }
    const parsed = schema.safeParse(result);
    if (!parsed.success)
      throw new AgentError(
        'unavailable',
        `${method}: unexpected response: ${clipped(z.prettifyError(parsed.error), textMax)}`,
      );
    return { type: 'value', value: parsed.data };
  }

  return {
    need: (method, params, schema) => call({ method, params }, schema, signal),
    ask: (method, params, schema) =>
      call({ method, params }, schema, extras).catch((thrown: unknown) => {
        if (thrown instanceof AgentError) return { type: 'useless' };
        throw thrown;
      }),
  };
}

export const resultOf = <T>(answer: RpcAnswer<T>): T | null =>
  answer.type === 'value' ? answer.value : null;
