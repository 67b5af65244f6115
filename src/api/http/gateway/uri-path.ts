/** `/ipfs/?uri=`, which a browser asks for if the gateway is its handler of `ipfs://` links. */
import { wrongField } from '#base/problem-error.ts';

/** The path of the URI on this gateway. It never leads to another host. */
export function pathOfUri(uri: string, schemes: readonly ('ipfs' | 'ipns')[]): string {
  const url = URL.parse(uri);
  const scheme = schemes.find((one) => url?.protocol === `${one}:`);
  if (url !== null && scheme !== undefined && /^\w[\w.-]*$/.test(url.host))
    return `/${scheme}/${url.host}${url.pathname.replaceAll('\\', '%5C')}${url.search}${url.hash}`;
  const starts = schemes.map((one) => `${one}://`).join(' or ');
  throw wrongField('query.uri', uri, `It takes an address that begins with ${starts}`);
}
