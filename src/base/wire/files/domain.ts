/** A DNS name in lower case, without a final dot. Its last label is no number. */
export const domainPattern =
  /^(?=.{1,253}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** A domain as people type it, in lower case, without a final dot and in punycode. */
export function asciiDomain(typed: string): string {
  // The URL parser would drop a port or a path, and such text is no domain.
  const host = /[\s/\\:?#@%]/.test(typed) ? undefined : URL.parse(`http://${typed}`)?.hostname;
  return host?.replace(/\.$/, '') ?? typed;
}

/** Whether a site or a DNSLink can have this name, which is in the form of `asciiDomain`. */
export const isSiteDomain = (text: string): boolean =>
  domainPattern.test(text) && text.includes('.');

export const takesDomain = 'It takes a domain such as www.example.org, without a scheme or a port';
