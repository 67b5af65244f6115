/** Debian's Caddy with the Caddyfile of the manual, on loopback and with its internal CA. */
import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { debianProgram } from '../debian-programs.ts';
import { freePorts, until } from '../e2e/cluster.ts';

export interface Caddy {
  readonly port: number;
  /** The root certificate of its CA. */
  readonly ca: string;
  /** The hash of the key that signs its sites' certificates, as Chromium takes it. */
  readonly issuerHash: string;
  stop(): Promise<void>;
}

function caddyfileOf(gatewayPort: number, httpsPort: number): string {
  const manual = readFileSync(join(import.meta.dirname, '../../docs/publish.md'), 'utf8');
  const [, text = ''] = /```caddyfile\n(.*?)```/s.exec(manual) ?? [];
  const local = [
    'admin off',
    'local_certs',
    'skip_install_trust',
    'default_bind 127.0.0.1',
    'auto_https disable_redirects',
    `https_port ${httpsPort}`,
  ];
  return text
    .replace('{\n', `{\n${local.join('\n')}\n`)
    .replace('https:// {', `https://:${httpsPort} {\nbind 127.0.0.1`)
    .replace('on_demand\n', 'on_demand\nissuer internal\n')
    .replaceAll(':8088', `:${gatewayPort}`);
}

export async function startCaddy(dir: string, gatewayPort: number): Promise<Caddy> {
  const [port = 0] = await freePorts(1);
  const config = join(dir, 'Caddyfile');
  writeFileSync(config, caddyfileOf(gatewayPort, port));
  const env = { HOME: dir, XDG_DATA_HOME: dir, XDG_CONFIG_HOME: dir };
  const how = { env, extendEnv: false, reject: false };
  const child = execa(await debianProgram('caddy'), ['run', '--config', config], how);
  let log = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  async function stop(): Promise<void> {
    child.kill('SIGKILL');
    await child;
  }
  const authority = join(dir, 'caddy/pki/authorities/local');
  try {
    const serves = () => log.includes('serving initial configuration') || null;
    await until('Caddy serves', serves, { deadlineMs: 30_000, seen: async () => log });
  } catch (thrown) {
    await stop();
    throw thrown;
  }
  const { publicKey } = new X509Certificate(readFileSync(join(authority, 'intermediate.crt')));
  const key = publicKey.export({ type: 'spki', format: 'der' });
  const issuerHash = createHash('sha256').update(key).digest('base64');
  return { port, ca: readFileSync(join(authority, 'root.crt'), 'utf8'), issuerHash, stop };
}
