/**
 * The definition of a route: path, access, schemas and handler. One route table feeds the server,
 * the validation and /openapi.json, so they cannot disagree.
 */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';

export type Verb = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface Answer {
  readonly description: string;
  readonly schema?: z.ZodType;
  /** Content types; JSON if not given. */
  readonly types?: readonly string[];
}

interface RouteBase {
  readonly method: Verb;
  /** In the notation of OpenAPI: `/v1/pins/{cid}`; a last `{*path}` takes the rest. */
  readonly url: string;
  readonly summary: string;
  /**
   * Writes need the token and are refused by a leecher; reads are free on loopback. A local write
   * concerns this node only: it needs the token, and a leecher takes it too.
   */
  readonly access: 'read' | 'write' | 'local-write';
  /**
   * For a write that targets this node: the advice that a leecher gives. Resending the request to
   * `where` unchanged would affect that node instead.
   */
  readonly fromLeecher?: (where: string) => string;
  /** For a read route: whether this body requests a change, and so needs the token. */
  readonly writesIf?: (body: unknown) => boolean;
  /**
   * For load balancers: OPTIONS is answered like GET without a body, and a trailing slash is
   * ignored.
   */
  readonly probe?: true;
  /** Never needs the token, because it returns nothing about the cluster. */
  readonly open?: true;
  /** Content types of a body that the handler reads as a stream. */
  readonly streams?: readonly string[];
  /** Request headers to document, with their descriptions. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly answers: Readonly<Record<number, Answer>>;
}

export interface Exchange {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
}

export interface Route extends RouteBase {
  readonly params?: z.ZodType;
  readonly query?: z.ZodType;
  readonly body?: z.ZodType;
  handle(exchange: Exchange): unknown;
}

/** A route whose handler gets params, query and body as its schemas say. */
export function route<
  P extends z.ZodType = z.ZodUnknown,
  Q extends z.ZodType = z.ZodUnknown,
  B extends z.ZodType = z.ZodUnknown,
>(
  definition: RouteBase & {
    readonly params?: P;
    readonly query?: Q;
    readonly body?: B;
    readonly handle: (
      input: { params: z.infer<P>; query: z.infer<Q>; body: z.infer<B> },
      exchange: Exchange,
    ) => unknown;
  },
): Route {
  const { handle } = definition;
  return {
    ...definition,
    handle: (exchange) => {
      const { params, query, body } = exchange.request;
      // The validator has already replaced them with the parsed values.
      return handle(
        { params: params as z.infer<P>, query: query as z.infer<Q>, body: body as z.infer<B> },
        exchange,
      );
    },
  };
}
