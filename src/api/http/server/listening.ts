/** What the API's port and the S3 port share in setting up fastify. */
import type { FastifyInstance } from 'fastify';
import { AgentError, systemCode } from '#base/error.ts';
import type { ServedCertificate } from '#cluster/access/api.ts';
import { listenHostOf } from './tls.ts';

function unused(): never {
  throw new AgentError('internal', 'no route has a JSON Schema');
}

/** Routes validate with zod. Without a stand-in, fastify loads its JSON Schema compilers anyway. */
export const noSchemas = {
  schemaController: { compilersFactory: { buildValidator: unused, buildSerializer: unused } },
};

interface Listening {
  readonly host: string;
  /** 0 takes a free one. */
  readonly port: number;
  readonly certificate: ServedCertificate | null;
  /** The flag or setting that names the port. */
  readonly setting: string;
}

/** Resolves with the port. Throws `port-in-use`. */
export async function listenOn(
  app: FastifyInstance,
  { host, port, certificate, setting }: Listening,
): Promise<number> {
  try {
    await app.listen({ host: listenHostOf(host, certificate), port });
  } catch (cause) {
    if (systemCode(cause) !== 'EADDRINUSE') throw cause;
    const text = `port ${port} of ${host} is in use; give another one with ${setting}`;
    throw new AgentError('port-in-use', text, { cause });
  }
  const address = app.server.address();
  return typeof address === 'object' && address ? address.port : port;
}
