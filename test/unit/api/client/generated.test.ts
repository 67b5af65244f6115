/** /openapi.json names and types every operation, and the client's types are made from it. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { clientFiles, openApiDocument } from '../../../../scripts/generate/client-types.ts';

const document = await openApiDocument();
const operations = Object.values(document.paths).flatMap((methods) => Object.values(methods));

test('the generated files are current: run `npm run docs` if not', async () => {
  for (const [name, text] of Object.entries(await clientFiles(document))) {
    const file = new URL(`../../../../src/api/client/generated/${name}`, import.meta.url);
    expect(readFileSync(file, 'utf8')).toBe(text);
  }
});

test('every operation has its own id in camel case', () => {
  const ids = operations.map(({ operationId }) => operationId);
  expect(ids.filter((id) => !/^[a-z][a-zA-Z]+$/.test(id))).toEqual([]);
  expect(ids).toEqual([...new Set(ids)]);
});

/** The places in a schema that take any value. */
function untyped(schema: unknown, path: string): string[] {
  if (typeof schema !== 'object' || schema === null) return [];
  const {
    properties = {},
    items,
    additionalProperties,
    anyOf = [],
    ...rest
  } = { ...schema } as Record<string, object>;
  const isBare = !('properties' in schema) && additionalProperties === undefined;
  const isTyped = '$ref' in rest || 'not' in rest || 'anyOf' in schema || 'type' in rest;
  if (!isTyped || (String(rest.type) === 'object' && isBare)) return [path];
  return [
    ...Object.entries(properties).flatMap(([name, one]) => untyped(one, `${path}.${name}`)),
    ...[items, additionalProperties, anyOf].flat().flatMap((one) => untyped(one, path)),
  ];
}

test("every answer is typed, except for JSON that is a user's or a daemon's own", () => {
  const answers = operations.flatMap(({ operationId, responses }) =>
    Object.values(responses).flatMap(({ content = {} }) =>
      Object.values(content).map(({ schema = {} }) => [operationId, schema] as const),
    ),
  );
  const all = [...answers, ...Object.entries(document.components.schemas)];
  expect([...new Set(all.flatMap(([name, schema]) => untyped(schema, name)))].sort()).toEqual(
    [
      'ClusterPeer',
      'ClusterPin',
      'ClusterPin.peer_map',
      'CompatClusterConfig.data.identity_config',
      'CompatClusterConfig.data.service_config',
      'CompatClusterConfigCreation.data.identity_config',
      'CompatClusterConfigCreation.data.service_config',
      'CompatClusterConfigUpdate.data.updated_config',
      'CompatClusterStatus.data',
      'CompatLogs.data.logs.extra',
      'IndexEntry.value',
      'FreshIndexEntry.value',
      'OpenApiDocument',
      'Setting.value',
      'VectorHit.value',
    ].sort(),
  );
});
