/**
 * Builds /openapi.json from the route table, with the same schemas that validate requests. The
 * server loads this file, and with it the schemas of the answers, on the first request for it.
 */
import { z } from 'zod';
import * as components from '#base/wire/answers/components.ts';
import { showsOnlyFleet } from './fleet-reads.ts';
import type { DocumentedAnswer, Route } from './route.ts';
import { scopeOf } from './scopes.ts';

type Json = Record<string, unknown>;

const bytes = { type: 'string', format: 'binary' };

const refTo = (name: string): string => `#/components/schemas/${name}`;

const conversion = (io: 'input' | 'output'): z.core.ToJSONSchemaParams => ({
  io,
  unrepresentable: 'any',
  override: ({ zodSchema, jsonSchema: made }) => {
    // Responses may gain fields, and generated clients must not reject them.
    if (io === 'output' && made.additionalProperties === false) delete made.additionalProperties;
    // Every `z.int()` has these bounds.
    if (made.minimum === Number.MIN_SAFE_INTEGER) delete made.minimum;
    if (made.maximum === Number.MAX_SAFE_INTEGER) delete made.maximum;
    if (zodSchema instanceof z.ZodCodec && zodSchema.out instanceof z.ZodBoolean)
      made.type = 'boolean';
  },
});

function jsonSchema(schema: z.ZodType, io: 'input' | 'output'): Json {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, conversion(io));
  return rest;
}

/** The named schemas, which refer to each other by name. */
function componentSchemas(): Json {
  const named = z.registry<{ id: string }>();
  // Bundlers list a module's exports in different orders.
  const sorted = Object.entries(components).sort(([a], [b]) => (a < b ? -1 : 1));
  for (const [id, schema] of sorted) named.add(schema, { id });
  const { schemas } = z.toJSONSchema(named, { ...conversion('output'), uri: refTo });
  return Object.fromEntries(
    Object.entries(schemas).map(([name, { $schema: _, $id: __, ...rest }]) => [name, rest]),
  );
}

const answerSchema = (schema: NonNullable<DocumentedAnswer['schema']>): Json =>
  typeof schema === 'string' ? { $ref: refTo(schema) } : jsonSchema(schema, 'output');

/** A query has only text, so `true` and `false` stand for a boolean. */
const querySchema = (schema: Json): Json =>
  String(schema.enum) === 'true,false' ? { type: 'boolean', default: false } : schema;

/** `{*path}` is our notation for "the rest"; OpenAPI knows only `{path}`. */
export const openApiPath = (url: string): string => url.replace('{*', '{');

function parametersOf({ url, params, query, headers }: Route): Json[] {
  const properties = (schema: z.ZodType | undefined): Record<string, Json> =>
    schema ? ((jsonSchema(schema, 'input').properties ?? {}) as Record<string, Json>) : {};
  const inPath = properties(params);
  const names = [...openApiPath(url).matchAll(/\{(\w+)\}/g)].map((match) => match[1] ?? '');
  const required = new Set(
    query ? ((jsonSchema(query, 'input').required ?? []) as readonly string[]) : [],
  );
  return [
    ...names.map((name) => ({
      name,
      in: 'path',
      required: true,
      schema: inPath[name] ?? { type: 'string' },
      ...(url.includes(`{*${name}}`) && { description: 'May contain slashes', 'x-rest': true }),
    })),
    ...Object.entries(properties(query)).map(([name, schema]) => ({
      name,
      in: 'query',
      required: required.has(name),
      schema: querySchema(schema),
    })),
    ...Object.entries(headers ?? {}).map(([name, description]) => ({
      name,
      in: 'header',
      required: false,
      description,
      schema: { type: 'string' },
    })),
  ];
}

function bodyOf({ body, streams }: Route): Json | undefined {
  if (streams)
    return {
      required: true,
      content: Object.fromEntries(streams.map((type) => [type, { schema: bytes }])),
    };
  if (!body) return undefined;
  return {
    required: !body.safeParse(undefined).success,
    content: { 'application/json': { schema: jsonSchema(body, 'input') } },
  };
}

/** The compatibility API and the Pinning Service API have their own error formats. */
function refusalAt(url: string): Json {
  const as = (type: string, name: keyof typeof components): Json => ({
    [type]: { schema: answerSchema(name) },
  });
  if (url.startsWith('/api/')) return as('application/json', 'CompatError');
  if (url.startsWith('/pinning/')) return as('application/json', 'PinRequestError');
  return as('application/problem+json', 'Problem');
}

function contentOf({
  schema,
  types = schema ? ['application/json'] : [],
}: DocumentedAnswer): Json | null {
  const schemaOf = (type: string): Json => {
    if (schema && type === 'application/json') return answerSchema(schema);
    return type.startsWith('text/') ? { type: 'string' } : bytes;
  };
  if (types.length === 0) return null;
  return Object.fromEntries(types.map((type) => [type, { schema: schemaOf(type) }]));
}

function answersOf({ url, answers }: Route): Json {
  const told = Object.entries(answers).map(([status, answer]) => {
    const content = contentOf(answer) ?? (Number(status) >= 400 ? refusalAt(url) : null);
    return [status, { description: answer.description, ...(content && { content }) }];
  });
  const refused = { description: 'Refused', content: refusalAt(url) };
  return { ...Object.fromEntries(told), default: refused };
}

/** What a request may change: nothing, the cluster through any node, or the node that gets it. */
function effectOf({ method, access, writesIf, actsOnThisNode }: Route): string {
  if (method === 'GET' || (access === 'read' && !writesIf)) return 'none';
  return access === 'write' && !actsOnThisNode ? 'cluster' : 'node';
}

/** The document for these routes. */
export function openApiOf(routes: readonly Route[], version: string) {
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of routes) {
    const at = openApiPath(route.url);
    const operation: Json = {
      operationId: route.operationId,
      summary: route.summary,
      'x-effect': effectOf(route),
      ...(route.confirms && { 'x-confirms': route.confirms }),
      parameters: parametersOf(route),
      responses: answersOf(route),
      // Such a read needs the token beyond loopback or a proxy, and if its body requests a change.
      security: [...(route.open || showsOnlyFleet(route) ? [{}] : []), { token: [scopeOf(route)] }],
    };
    const requestBody = bodyOf(route);
    if (requestBody) operation.requestBody = requestBody;
    paths[at] = { ...paths[at], [route.method.toLowerCase()]: operation };
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Bellwether HTTP API', version },
    paths,
    components: {
      schemas: componentSchemas(),
      securitySchemes: {
        token: {
          type: 'http',
          scheme: 'bearer',
          description: "An API token with the scope that the operation names, or the node's own",
        },
      },
    },
  };
}
