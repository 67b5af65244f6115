/** One Garage or SeaweedFS on loopback, with the bucket `backups`. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { onTestFinished, type TestContext } from 'vitest';
import { createS3Requests } from '#files/backup/targets/s3-requests.ts';
import { leaveOut } from '../../machine.ts';
import { freePorts, until } from '../cluster.ts';

const installer = join(import.meta.dirname, '../../../scripts/install-peers');
const host = '127.0.0.1';
const starting = { deadlineMs: 90_000 };

export interface S3Server {
  /** What `backup --to s3://backups/PREFIX` needs. */
  readonly env: Readonly<Record<string, string>> & { readonly AWS_ENDPOINT_URL: string };
  stop(): Promise<unknown>;
}

/** Installs the peer if need be, and returns what runs its program in `dir`. */
async function programOf(peer: string, program: string, dir: string, context: TestContext) {
  const { failed, stdout } = await execa(installer, [peer], { reject: false });
  if (failed) leaveOut(`${peer} can't be installed; it needs micromamba`, context);
  mkdirSync(dir);
  const env = { PATH: [...stdout.split('\n'), process.env.PATH].join(delimiter) };
  return {
    run: (...args: string[]) => execa(program, args, { cwd: dir, env }),
    serve(...args: string[]): S3Server['stop'] {
      const child = execa(program, args, { cwd: dir, env, stdio: 'ignore', reject: false });
      const stop = (): Promise<unknown> => {
        child.kill('SIGKILL');
        return child;
      };
      onTestFinished(async () => void (await stop()));
      return stop;
    },
  };
}

const envOf = (port: number | undefined, region: string) => ({
  AWS_ENDPOINT_URL: `http://${host}:${port}`,
  AWS_REGION: region,
  AWS_ACCESS_KEY_ID: `GK${randomBytes(12).toString('hex')}`,
  AWS_SECRET_ACCESS_KEY: randomBytes(32).toString('hex'),
});

export async function startGarage(dir: string, context: TestContext) {
  const { run, serve } = await programOf('garage', 'garage', dir, context);
  const [rpcPort, s3Port] = await freePorts(2);
  const config = [
    `metadata_dir = "${dir}/meta"`,
    `data_dir = "${dir}/data"`,
    'replication_factor = 1',
    `rpc_secret = "${randomBytes(32).toString('hex')}"`,
    `rpc_bind_addr = "${host}:${rpcPort}"`,
    `rpc_public_addr = "${host}:${rpcPort}"`,
    '[s3_api]',
    's3_region = "garage"',
    `api_bind_addr = "${host}:${s3Port}"`,
  ];
  writeFileSync(join(dir, 'garage.toml'), config.join('\n'), { mode: 0o600 });
  const garage = (...args: string[]) => run('-c', 'garage.toml', ...args);
  const stop = serve('-c', 'garage.toml', 'server');
  const env = envOf(s3Port, 'garage');
  await until('Garage', () => garage('status').catch(() => null), starting);
  const { stdout: id } = await garage('node', 'id', '--quiet');
  await garage('layout', 'assign', '-z', 'a', '-c', '5G', id.slice(0, 16));
  await garage('layout', 'apply', '--version', '1');
  const key = [env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY];
  await until(
    'its layout',
    () => garage('key', 'import', '--yes', ...key).catch(() => null),
    starting,
  );
  await garage('bucket', 'create', 'backups');
  await garage('bucket', 'allow', '--read', '--write', 'backups', '--key', env.AWS_ACCESS_KEY_ID);
  const setQuota = (size: string) => garage('bucket', 'set-quotas', 'backups', '--max-size', size);
  return { env, stop, setQuota };
}

export async function startSeaweedFs(dir: string, context: TestContext): Promise<S3Server> {
  const { serve } = await programOf('seaweedfs', 'weed', dir, context);
  const flags = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [
    `${part}.port`,
    `${part}.port.grpc`,
  ]);
  const ports = await freePorts(flags.length);
  const env = envOf(ports[0], 'us-east-1');
  const credentials = [{ accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY }];
  const identities = [{ name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
  writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities }));
  const stop = serve(
    ...['server', '-dir=.', `-ip=${host}`, `-ip.bind=${host}`, '-master.peers=none'],
    ...['-master.telemetry=false', '-master.volumeSizeLimitMB=200', '-volume.max=20'],
    ...['-s3', '-s3.config=s3.json', `-s3.ip.bind=${host}`, '-s3.port.iceberg=0'],
    ...flags.map((flag, i) => `-${flag}=${ports[i]}`),
  );
  const requests = createS3Requests('backups', env, 'backups');
  const makeBucket = () => requests.send({ method: 'PUT', key: '' }).catch(() => null);
  await until('SeaweedFS', makeBucket, starting).finally(requests.close);
  return { env, stop };
}
