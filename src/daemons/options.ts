/**
 * The schema of the configuration's `daemons:` section, with one entry per daemon type.
 * `daemonIssues` checks the rules that span fields. The adapters own the defaults that depend on
 * the node's role.
 */
import { z } from 'zod';
import { hideCredentials } from '#base/secrets.ts';
import { followIssues, followSchema } from './cluster/foreign.ts';

const port = z.int().min(1).max(65_535);
const bytes = z.int().min(1_048_576);

const authSchema = z.strictObject({
  /** Basic: the file holds `user:password`. Bearer: it holds the token. */
  type: z.enum(['basic', 'bearer']),
  file: z.string().min(1),
});

const tlsSchema = z.strictObject({
  /** Certificate of the CA that signed the daemon's certificate. @default the system's CAs */
  caFile: z.string().min(1).optional(),
  /** The name its certificate is made out to, where the URL has another one. */
  serverName: z.string().min(1).optional(),
});

const limitsSchema = z.strictObject({
  /** Hard memory limit. A Go daemon also collects garbage earlier near it. */
  memoryBytes: bytes.optional(),
  /** Processors at a time. */
  cpus: z.number().min(0.1).max(1024).optional(),
  /** Open files and sockets. */
  files: z.int().min(64).max(10_000_000).optional(),
});

const daemonSchema = z.strictObject({
  /**
   * managed: the agent runs it. external: the agent monitors it, and a managed ipfs-cluster daemon
   * stores pins in an external kubo. by-role (ipfs-cluster daemons only): managed if the node's
   * role runs it, otherwise off. @default off
   */
  mode: z.enum(['managed', 'external', 'off', 'by-role']).optional(),
  /** Path of its binary. @default looked for in the install folder, then on PATH */
  binary: z.string().min(1).optional(),
  /** The daemon's folder. @default <data>/daemons/<type>/home */
  folder: z.string().min(1).optional(),
  /** ipfs-cluster: lets the agent reconfigure a folder that it did not create. @default false */
  takeOver: z.boolean().optional(),
  /** Preferred ports by name. A port in use is replaced by the next free one. */
  ports: z.record(z.string().max(32), port).optional(),
  /** external: the base of its API. */
  url: z.url({ protocol: /^https?$/ }).optional(),
  /** `none` opens a managed daemon's API to every local user. @default the agent's user only */
  auth: z
    .union([authSchema, z.literal('none')], 'takes none, or { type: basic or bearer, file: FILE }')
    .optional(),
  tls: tlsSchema.optional(),
  limits: limitsSchema.optional(),
  /** kubo: repo size limit. @default the disk's size; an operator's repo keeps its own limit */
  storageMax: bytes.optional(),
  /** kubo: `local` confines it to this machine. `public` consents to copies in a public one. */
  network: z.enum(['public', 'local']).optional(),
  /**
   * kubo: admits only peers with the cluster's network key.
   * @default as before; true for a kubo of the agent's that gets content
   */
  privateNetwork: z.boolean().optional(),
  /** lotus: a chain snapshot (path or URL) for the first start. Renewals use a URL too. */
  snapshot: z.string().min(1).max(4096).optional(),
  /** Whether it is restarted when it fails. @default true; `daemon heal` changes it */
  autoHeal: z.boolean().optional(),
  /** ipfs_cluster_follow: a foreign cluster to follow. @default the agents' own federation */
  follow: followSchema.optional(),
  /** The daemon's own settings, under its own names. They override the agent's. */
  settings: z.record(z.string().max(200), z.json()).optional(),
});
export type DaemonOptions = z.infer<typeof daemonSchema>;
export type DaemonMode = NonNullable<DaemonOptions['mode']>;

const ms = z.int().min(1).max(86_400_000);

export const daemonsSchema = z.strictObject({
  /** Minimum time between two automatic restarts. @default 300000 */
  coolDownMs: ms.optional(),
  /**
   * A running daemon is unresponsive after this long without an answer. The minimum is 15 s for
   * ipfs-cluster and 5 min for a Filecoin node. @default 10000
   */
  unresponsiveMs: ms.optional(),
  /** Interval between probes of each daemon. @default 1000 */
  checkMs: ms.optional(),
  ipfs: daemonSchema.optional(),
  ipfs_cluster_service: daemonSchema.optional(),
  ipfs_cluster_follow: daemonSchema.optional(),
  lotus: daemonSchema.optional(),
});
export type DaemonsOptions = z.infer<typeof daemonsSchema>;

/** Returns one message for each inconsistency in a daemon's settings. */
export function daemonIssues(type: string, options: DaemonOptions): string[] {
  const at = `daemons.${type}`;
  const issues: string[] = [];
  const { mode = 'off', url, tls } = options;
  const auth = options.auth === 'none' ? undefined : options.auth;
  if (mode === 'external' && url === undefined)
    issues.push(`${at}.url: an external daemon needs the URL of its API`);
  const takesAuth = mode !== 'off' && (type === 'ipfs' || type === 'ipfs_cluster_service');
  if (options.takeOver !== undefined && !type.startsWith('ipfs_cluster_'))
    issues.push(`${at}.takeOver: only the ipfs-cluster daemons take it`);
  if (mode !== 'external' && (url ?? tls ?? (takesAuth ? undefined : auth)) !== undefined) {
    const names = takesAuth ? 'url and tls' : 'url, auth and tls';
    issues.push(`${at}: ${names} are for mode external; the mode is ${mode}`);
  }
  if (tls !== undefined && url !== undefined && !url.startsWith('https:'))
    issues.push(`${at}.tls: the url ${hideCredentials(url)} is not https`);
  if (mode === 'by-role' && type !== 'ipfs_cluster_service' && type !== 'ipfs_cluster_follow')
    issues.push(
      `${at}.mode: by-role is only for ipfs-cluster daemons. It takes managed, external, off`,
    );
  if (mode === 'by-role' && options.follow !== undefined)
    issues.push(
      `${at}.mode: by-role follows the cluster that the agents run; with follow it takes managed`,
    );
  if (options.privateNetwork !== undefined && type !== 'ipfs')
    issues.push(`${at}.privateNetwork: only ipfs (kubo) takes the network key`);
  if (options.snapshot !== undefined && type !== 'lotus')
    issues.push(`${at}.snapshot: only lotus imports a chain snapshot`);
  if (options.follow !== undefined) {
    if (type !== 'ipfs_cluster_follow')
      issues.push(`${at}.follow: only ipfs_cluster_follow can follow a foreign cluster`);
    issues.push(...followIssues(`${at}.follow`, options.follow));
  }
  if (mode === 'external' && options.network !== undefined && type !== 'ipfs')
    issues.push(`${at}.network: only ipfs (kubo) takes it`);
  if (mode === 'external' && options.network === 'local')
    issues.push(`${at}.network: the agent can't confine an external kubo. It takes public`);
  if (mode === 'external')
    for (const name of [
      'binary',
      'folder',
      'takeOver',
      'limits',
      'storageMax',
      'privateNetwork',
      'follow',
      'settings',
      'ports',
    ] as const)
      if (options[name] !== undefined)
        issues.push(`${at}.${name}: not allowed for an external daemon, which is only monitored`);
  return issues;
}

export type DaemonsConfig = DaemonsOptions &
  Required<Pick<DaemonsOptions, 'coolDownMs' | 'unresponsiveMs' | 'checkMs'>>;
