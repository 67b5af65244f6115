/**
 * The definition of a route: path, access, schemas and handler. One route table feeds the server,
 * the validation and /openapi.json, so they cannot disagree.
 */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';
import type * as components from '#base/wire/answers/components.ts';
import type { NameOpening } from './name-tokens.ts';

export type Verb = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface DocumentedAnswer {
  readonly description: string;
  /** A schema, or the name of one in answers/, which only /openapi.json loads. */
  readonly schema?: z.ZodType | keyof typeof components;
  /** Content types; JSON if not given. */
  readonly types?: readonly string[];
}

type Answers = Readonly<Record<number, DocumentedAnswer>>;

/** What a handler may return for JSON of this type. Any object will do for the user's own JSON. */
type Sendable<T> = T extends readonly unknown[]
  ? { readonly [K in keyof T]: Sendable<T[K]> }
  : T extends object
    ? unknown extends T[keyof T & 'any key']
      ? { readonly [K in keyof T as string extends K ? never : K]: Sendable<T[K]> } & object
      : { readonly [K in keyof T]: Sendable<T[K]> }
    : T;

/** What a handler may send as the component with this name. */
export type Sent<Name extends keyof typeof components> = Sendable<
  z.output<(typeof components)[Name]>
>;

type JsonOf<One> = One extends { readonly schema: infer Schema }
  ? Sendable<
      z.output<Schema extends keyof typeof components ? (typeof components)[Schema] : Schema>
    >
  : never;

/** A handler's result must match a schema of its answers, unless it may send something else. */
type Result<A extends Answers> = [JsonOf<A[keyof A]>] extends [never]
  ? unknown
  : [Extract<A[keyof A], { readonly types: unknown }>] extends [never]
    ? JsonOf<A[keyof A]> | Promise<JsonOf<A[keyof A]>>
    : unknown;

interface RouteBase {
  /** Unique, in camel case. It is also the name of the client's method. */
  readonly operationId: string;
  readonly method: Verb;
  /** In the notation of OpenAPI: `/v1/pins/{cid}`; a last `{*path}` takes the rest. */
  readonly url: string;
  readonly summary: string;
  /**
   * Writes need the token and are refused by a leecher; fleet-reads.ts lists the reads that are
   * free on loopback. A local write concerns this node only: it needs the token, and a leecher
   * takes it too.
   */
  readonly access: 'read' | 'write' | 'local-write';
  /**
   * For a write that targets this node: the advice that a leecher gives. Resending the request to
   * `where` unchanged would affect that node instead.
   */
  readonly fromLeecher?: (where: string) => string;
  /** For a `write` whose effect depends on the node that gets it, as that of a local write does. */
  readonly actsOnThisNode?: true;
  /** For a read route: whether this body requests a change, and so needs the token. */
  readonly writesIf?: (body: unknown) => boolean;
  /**
   * For load balancers: OPTIONS is answered like GET without a body, and a trailing slash is
   * ignored.
   */
  readonly probe?: true;
  /**
   * When a read first has the leader confirm this node's copy: `always`, only for `names` in its
   * parameter `cid`, or `if-possible`, which answers without a quorum too.
   */
  readonly confirms?: 'always' | 'names' | 'if-possible';
  /** What a read counts for in the read gate. @default 1 */
  readonly weight?: number;
  /** Never needs the token, because it returns nothing about the cluster, or checks a grant. */
  readonly open?: true;
  /** Without it, the route refuses every token for one name. */
  readonly forOneName?: NameOpening;
  /** Content types of a body that the handler reads as a stream. */
  readonly streams?: readonly string[];
  /** Reads a body of any other type, or of none, as the first of `streams`. A form is refused. */
  readonly takesAnyFile?: true;
  /**
   * Request headers to document, with their descriptions. The client repeats a write only if
   * `Idempotency-Key` is among them.
   */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Exchange {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
}

export interface Route extends RouteBase {
  readonly answers: Answers;
  readonly params?: z.ZodType;
  readonly query?: z.ZodType;
  readonly body?: z.ZodType;
  handle(exchange: Exchange): unknown;
}

/** A route whose handler gets params, query and body as its schemas say. */
export function route<
  const A extends Answers,
  P extends z.ZodType = z.ZodUnknown,
  Q extends z.ZodType = z.ZodUnknown,
  B extends z.ZodType = z.ZodUnknown,
>(
  definition: RouteBase & {
    readonly answers: A;
    readonly params?: P;
    readonly query?: Q;
    readonly body?: B;
    readonly handle: (
      input: { params: z.infer<P>; query: z.infer<Q>; body: z.infer<B> },
      exchange: Exchange,
    ) => NoInfer<Result<A>>;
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
