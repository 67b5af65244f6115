/** Calls a route of our own API on behalf of a request that a compatible port has admitted. */
import { present } from '../../base/assert.ts';
import type * as components from '../../wire/answers/components.ts';
import type { Exchange, Route, Sent } from '../server/route.ts';
import { validated } from '../server/validation.ts';

interface Input {
  readonly params?: object;
  readonly query?: object;
  readonly body?: object;
}

/** The route validates the input, and sees the headers and the caller of the request. */
export async function callRoute<Name extends keyof typeof components>(
  routes: readonly Route[],
  operationId: string,
  input: Input,
  { request, reply }: Exchange,
): Promise<Sent<Name>> {
  const route = present(
    routes.find((each) => each.operationId === operationId),
    `the route ${operationId}`,
  );
  const part = (name: keyof Input): PropertyDescriptor => {
    const schema = route[name];
    return { value: schema && validated(schema, input[name] ?? {}, name) };
  };
  const own = Object.create(request, {
    params: part('params'),
    query: part('query'),
    body: part('body'),
  });
  return (await route.handle({ request: own, reply })) as Sent<Name>;
}
