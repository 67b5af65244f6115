/** The supported platforms and Node versions. */
import { isOlder } from '#base/version-order.ts';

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
const nodeFloor = '26.13.1';

/** Why the program does not run on this version of Node; null if it does. */
export function nodeRefusal(version: string, floor = nodeFloor): string | null {
  return isOlder(version, floor) ? `it needs Node ${floor} or later; this is v${version}` : null;
}
