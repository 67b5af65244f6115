/** The section `gateway`: the public gateway's port. */
import { isIP } from 'node:net';
import { z } from 'zod';
import { asciiDomain, domainPattern } from '#base/wire/files/domain.ts';
import { listenHost } from './addresses.ts';

const pemFile = z.string('must be the path of a PEM file').min(1);

function isNetwork(text: string): boolean {
  const [, address = '', bits = '1'] = /^([^/]+)(?:\/([1-9]\d{0,2}))?$/.exec(text) ?? [];
  const family = isIP(address);
  return family !== 0 && Number(bits) <= (family === 4 ? 32 : 128);
}

function isOrigin(text: string): boolean {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`;
}

export const gatewaySchema = z.strictObject({
  /** null: there is no public gateway. 0 takes any free port. */
  port: z.int().min(0).max(65_535).nullable().default(null),
  host: listenHost.default('0.0.0.0'),
  /** With it the port speaks only TLS, with HTTP/2. The files are reloaded when they change. */
  tls: z.strictObject({ certFile: pemFile, keyFile: pemFile }).nullable().default(null),
  /** The subdomains of this domain are the origins of names and CIDs. */
  domain: z
    .string()
    .overwrite(asciiDomain)
    .regex(domainPattern, 'must be a domain, without a scheme or a port')
    .nullable()
    .default(null),
  /** Where visitors reach the gateway, if that is not its own port. Links begin with it. */
  url: z
    .string()
    .max(300)
    .refine(isOrigin, 'must be an http or https URL without a path, such as https://example.org')
    .overwrite((text) => URL.parse(text)?.origin ?? text)
    .nullable()
    .default(null),
  /** These proxies' `X-Forwarded-*` headers name the visitor, the host and the scheme. */
  proxies: z
    .array(z.string().refine(isNetwork, 'must be an IP address, or a network such as 10.0.0.0/8'))
    .max(64)
    .default([]),
  /** More requests of one visitor wait for their turn. */
  requestsPerVisitor: z.int().min(1).max(256).default(16),
  /** Gets one line of JSON for each request. */
  accessLog: z.string('must be the path of a file').min(1).nullable().default(null),
});
export type GatewayConfig = z.infer<typeof gatewaySchema>;
