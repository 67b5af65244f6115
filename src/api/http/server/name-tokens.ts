/**
 * The ways in which a route can be opened to a token for one name. Such a token works by path only.
 * A route that takes a CID from it, in any field, would let it reach other people's blocks.
 */
import type { FastifyRequest } from 'fastify';

/** Whether a token for `name` may make this request. Its fields are not validated yet. */
export type NameOpening = (request: FastifyRequest, name: string) => boolean;

const paramOf = ({ params }: FastifyRequest, key: string): string =>
  (params as Partial<Record<string, string>>)[key] ?? '';

/** For a route whose `{name}` is all that it reads or changes. */
export const byNameParam: NameOpening = (request, name) => paramOf(request, 'name') === name;

/** For a route that reads only below its `{cid}`, which must then be `@NAME[/path]`. */
export const byReference: NameOpening = (request, name) =>
  `${paramOf(request, 'cid')}/`.startsWith(`@${name}/`);

/** For a handler that stays within `onlyNameOf(request)`, or tells nothing about the cluster. */
export const byHandler: NameOpening = () => true;
