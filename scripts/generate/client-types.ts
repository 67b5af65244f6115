/**
 * Generates src/api/client/generated/ from the OpenAPI document: `npm run docs`. A test keeps it
 * current.
 */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { compile } from 'json-schema-to-typescript';
import type { Operation } from '#api/client/request.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { createTestAgent } from '../../test/unit/api/http/test-agent.ts';
import { shareShapes } from './shared-shapes.ts';

type Schema = Record<string, unknown>;
type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Described {
  readonly operationId: string;
  readonly summary: string;
  readonly 'x-effect': Operation['effect'];
  readonly 'x-confirms'?: Operation['confirms'] | 'if-possible';
  readonly parameters: readonly {
    readonly name: string;
    readonly in: string;
    readonly required: boolean;
    readonly schema: Schema;
    readonly 'x-rest'?: true;
  }[];
  readonly requestBody?: { readonly required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

export interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Described>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const json = 'application/json';
const refusals = /\/(Problem|CompatError|PinRequestError)$/;

/** The routes do not depend on the agent's state, so a stand-in serves. */
export async function openApiDocument(): Promise<Document> {
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: console.error };
  const { server } = createHttpServer(createTestAgent(), options);
  return (await server.inject('/openapi.json')).json();
}

const objectOf = (properties: Schema, required = Object.keys(properties)): Schema => ({
  type: 'object',
  properties,
  required,
});

/** What an operation answers when it does not refuse. */
function answersOf({ responses }: Described) {
  const answers = Object.entries(responses).flatMap(([status, { content = {} }]) =>
    Object.entries(content)
      .filter(([, { schema }]) => !refusals.test(String(schema.$ref)))
      .map(([type, { schema }]) => ({ status: Number(status), type, schema })),
  );
  // `followEvents` reads the event stream.
  const types = answers.map(({ type }) => type).filter((type) => type !== 'text/event-stream');
  const kindOf = (): Operation['answer'] => {
    if (types.length === 0) return 'nothing';
    if (types.every((type) => type === json)) return undefined;
    return types.every((type) => type.startsWith('text/')) ? 'text' : 'download';
  };
  return {
    kind: kindOf(),
    schema: { anyOf: answers.filter(({ type }) => type === json).map(({ schema }) => schema) },
    alsoStatus: answers.find(({ status }) => status >= 400)?.status,
  };
}

const uploadTypesOf = ({ requestBody }: Described): string[] =>
  Object.keys(requestBody?.content ?? {}).filter((type) => type !== json);

function inputOf(described: Described): Schema {
  const { operationId, parameters, requestBody } = described;
  const fields = parameters.filter((one) => one.in !== 'header');
  const names = [...fields.map(({ name }) => name), 'body', 'contentType'];
  if (new Set(names).size < names.length)
    throw new Error(`${operationId}: two of these have one name: ${names.join(', ')}`);
  const body = requestBody?.content[json]?.schema;
  const uploads = uploadTypesOf(described);
  const properties = {
    ...Object.fromEntries(fields.map(({ name, schema }) => [name, schema])),
    ...(body && { body }),
    ...(uploads.length > 0 && { contentType: { enum: uploads } }),
  };
  const required = fields.filter((one) => one.required).map(({ name }) => name);
  if (Object.keys(properties).length === 0) return { tsType: 'Record<string, never>' };
  return objectOf(properties, body && requestBody?.required ? [...required, 'body'] : required);
}

function typeOf(described: Described): Schema {
  const { kind, schema } = answersOf(described);
  return objectOf({
    input: inputOf(described),
    ...(uploadTypesOf(described).length > 0 && { upload: { const: true } }),
    ...(kind === undefined && { answer: schema }),
    ...(kind === 'text' && { answer: { type: 'string' } }),
    ...(kind === 'download' && { download: schema.anyOf.length > 0 ? schema : {} }),
  });
}

function operationOf(path: string, method: string, described: Described): Operation {
  const { parameters, 'x-confirms': confirms } = described;
  const rest = parameters.find((one) => one['x-rest'])?.name;
  const { kind, alsoStatus } = answersOf(described);
  return {
    method: method.toUpperCase(),
    path: path.replace(`{${rest}}`, `{*${rest}}`),
    effect: described['x-effect'],
    confirms: confirms === 'if-possible' ? undefined : confirms,
    keyed: parameters.some(({ name }) => name === 'Idempotency-Key') || undefined,
    upload: uploadTypesOf(described)[0],
    answer: kind,
    alsoStatus,
  };
}

/** Adapts a schema to the generator, which reads draft 7 and leaves long comments as they are. */
function adapted(key: string, value: unknown): unknown {
  if (key === 'description' && typeof value === 'string')
    return value.replace(/(.{1,84})(?: |$)/g, '$1\n').trim();
  const { prefixItems, ...rest } = (value ?? {}) as Schema;
  if (Array.isArray(prefixItems))
    return { ...rest, items: prefixItems, minItems: prefixItems.length };
  // Otherwise a bounded array becomes a union of tuples.
  if (rest.type === 'array') return { ...rest, minItems: undefined, maxItems: undefined };
  return value;
}

function formatted(name: string, purpose: string, code: string): string {
  const biome = fileURLToPath(new URL('../../node_modules/.bin/biome', import.meta.url));
  const input = `/** ${purpose} Generated by \`npm run docs\`. */\n${code}`;
  const cwd = new URL('../..', import.meta.url);
  const args = ['format', `--stdin-file-path=src/api/client/generated/${name}`];
  return execFileSync(biome, args, { input, cwd, encoding: 'utf8' });
}

/** The text of each generated file, by name. */
export async function clientFiles({
  paths,
  components,
}: Document): Promise<Record<string, string>> {
  const all = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, described]) => ({
      id: described.operationId,
      type: { ...typeOf(described), description: described.summary },
      operation: operationOf(path, method, described),
    })),
  );
  const ofOperations = Object.fromEntries(all.map(({ id, type }) => [id, type]));
  const text = JSON.stringify([components.schemas, ofOperations], adapted);
  const [named, byId] = JSON.parse(text.replaceAll('#/components/schemas/', '#/$defs/'));
  const shapes = shareShapes(named, byId);
  const root = {
    ...objectOf(shapes.operations),
    $defs: { ...shapes.components, ...shapes.shared },
  };
  // As aliases, they stay assignable to records and need no export to be named in a declaration.
  const shared = new RegExp(`export interface (${Object.keys(shapes.shared).join('|')}) `, 'g');
  const types = await compile(JSON.parse(JSON.stringify(root)), 'Operations', {
    additionalProperties: false,
    bannerComment: '',
    unreachableDefinitions: true,
  });
  const table = JSON.stringify(Object.fromEntries(all.map(({ id, operation }) => [id, operation])));
  return {
    'types.ts': formatted(
      'types.ts',
      'The types of /openapi.json.',
      types
        .replace(shared, 'type $1 = ')
        .replace(/^ +\*/gm, ' *')
        .replace(/^( \*\n)? \* This interface was referenced by .*\n.*\n/gm, '')
        .replaceAll(' *\n */', ' */')
        .replaceAll('/**\n */\n', '')
        .replace(/\/\*\*\n \* (.*)\n \*\//g, '/** $1 */'),
    ),
    'operations.ts': formatted(
      'operations.ts',
      'The operations of /openapi.json.',
      `import type { Operation } from '../request.ts';

      export const operations = ${table} as const satisfies Record<string, Operation>;`,
    ),
  };
}

if (import.meta.main)
  for (const [name, text] of Object.entries(await clientFiles(await openApiDocument())))
    writeFileSync(new URL(`../../src/api/client/generated/${name}`, import.meta.url), text);
