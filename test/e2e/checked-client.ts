/** A client that checks each JSON answer against the schema that /openapi.json gives for it. */
import { expect } from 'vitest';
import type { Client } from '#api/client/index.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import * as components from '#base/wire/answers/components.ts';
import { createTestAgent } from '../unit/api/http/test-agent.ts';

const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: console.error };

const typed = createHttpServer(createTestAgent(), options).routes.flatMap((route) => {
  const { schema, types = ['application/json'] } = Object.values(route.answers)[0] ?? {};
  if (schema === undefined || types[0] !== 'application/json') return [];
  // biome-ignore lint/performance/noDynamicNamespaceImportAccess: routes name them as text
  return [{ route, schema: typeof schema === 'string' ? components[schema] : schema }];
});

type Method = (...given: unknown[]) => Promise<unknown>;

export function checked(client: Client): Client {
  const methods = typed.map(({ route: { operationId: id }, schema }) => {
    const method: Method = async (...given) => {
      const answer = await (client[id as keyof Client] as Method)(...given);
      const { data, error } = schema.safeParse(answer, { reportInput: true });
      expect.soft(error?.issues, id).toBeUndefined();
      // Parsing drops the fields that the schema lacks.
      expect.soft(data ?? answer, id).toEqual(answer);
      return answer;
    };
    return [id, method];
  });
  return { ...client, ...Object.fromEntries(methods) };
}

/** Makes every read that needs no input, except these. */
export async function readAll(client: Client, ...except: (keyof Client)[]): Promise<void> {
  for (const { route } of typed) {
    const id = route.operationId as keyof Client;
    const needsInput = route.url.includes('{') || route.query?.safeParse({}).success === false;
    if (route.method === 'GET' && !needsInput && !except.includes(id))
      await (client[id] as Method)();
  }
}
