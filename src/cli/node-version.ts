/** The supported platforms and Node versions, and the location of the packaged Node. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** Why the program does not run on a platform; null if it does. */
export function platformRefusal(os: string, cpu: string): string | null {
  if (['linux', 'darwin'].includes(os) && ['x64', 'arm64'].includes(cpu)) return null;
  return `it runs on Linux and macOS, on x64 and arm64, but not on ${os} ${cpu}`;
}

/**
 * Earlier versions of Node 26 have faults in HTTP/2 with which any client of a public gateway can
 * end the process (CVE-2026-123863) or make it leak sockets (CVE-2026-123865). 26.0 also truncates
 * SQLite text at the first NUL. Index keys that contain one would change the catalog, and the next
 * start would reject it as corrupt.
 */
export const nodesWanted = 'Node 26.13.1 or later';

export function runsOn(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map((part) => parseInt(part, 10));
  if (major !== 26) return major > 26;
  return minor > 13 || (minor === 13 && patch >= 1);
}

/** The Node of `scripts/install-node.mjs` or the package `node`, beside the bundle or sources. */
export function packagedNode(): string | null {
  const places = ['..', '../..'].flatMap((root) =>
    ['.node', 'node'].map((name) => `${root}/node_modules/${name}/bin/node`),
  );
  // Installed as a dependency, the package lies beside ours.
  places.push('../../node/bin/node');
  const paths = places.map((place) => fileURLToPath(new URL(place, import.meta.url)));
  return paths.find((path) => existsSync(path)) ?? null;
}
