/** What `api-token create --s3` prints: the key pair, and examples that use it. */

interface S3Key {
  readonly accessKeyId: string | null;
  readonly secretAccessKey: string | null;
  readonly s3Url: string | null;
  readonly scope: string;
  readonly only: string | null;
}

/** Lines for a shell, so that `eval "$(…)"` sets the key. */
export const keyExports = ({ accessKeyId, secretAccessKey }: S3Key): string =>
  `export AWS_ACCESS_KEY_ID=${accessKeyId}\nexport AWS_SECRET_ACCESS_KEY=${secretAccessKey}\n`;

/** The examples have no secret, because standard error often ends up in a log. */
export function keyExamples({ s3Url, scope, only }: S3Key): string {
  const url = s3Url ?? 'http://HOST:PORT';
  const bucket = only ?? 'photos';
  const aws = `aws --endpoint-url ${url} --region us-east-1 s3`;
  const remote = `":s3,provider=Other,env_auth,endpoint='${url}':${bucket}"`;
  const lines =
    scope === 'read'
      ? [`${aws} ls s3://${bucket}`, `rclone ls ${remote}`]
      : [
          `echo hello | rclone rcat ${remote.replace(/"$/, '/hello.txt"')}`,
          `${aws} ls s3://${bucket}`,
        ];
  const closed = 'This node has no S3 port. Use one that has, or start it with --s3-port 9000.\n';
  const examples = lines.map((line) => `  ${line}\n`).join('');
  return `${s3Url === null ? closed : ''}Export the two variables, and try:\n${examples}`;
}
