/** The real clients of S3, and a cluster with a key for them. */
import { execFileSync } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import type { S3Target } from '../e2e/s3-requests.ts';

/** Installs the programs where they are missing, and puts them on the path. */
export function usePeers(...names: string[]): void {
  const installer = join(import.meta.dirname, '../../scripts/install-peers');
  const folders = execFileSync(installer, names, { encoding: 'utf8' }).split('\n').filter(Boolean);
  process.env.PATH = [...folders, process.env.PATH].join(delimiter);
}

/** No client may look for credentials or updates anywhere else. */
export const offline = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CA_BUNDLE: undefined,
  CHECKPOINT_DISABLE: '1',
  MINIO_UPDATE: 'off',
  no_proxy: '127.0.0.1,localhost',
};

/** Runs a client that knows the endpoint and the key, and to rclone the endpoint is `bw:`. */
export const clientOf = ({ url, key, region = 'us-east-1' }: S3Target, cwd: string) =>
  execa({
    cwd,
    all: true,
    env: {
      ...offline,
      HOME: cwd,
      AWS_ACCESS_KEY_ID: key.accessKeyId,
      AWS_SECRET_ACCESS_KEY: key.secretAccessKey,
      AWS_ENDPOINT_URL: url,
      AWS_DEFAULT_REGION: region,
      RCLONE_CONFIG_BW_TYPE: 's3',
      RCLONE_CONFIG_BW_PROVIDER: 'Other',
      RCLONE_CONFIG_BW_ENV_AUTH: 'true',
      RCLONE_CONFIG_BW_ENDPOINT: url,
      RESTIC_REPOSITORY: `s3:${url}/restic`,
      RESTIC_PASSWORD: 'test',
    },
  });
