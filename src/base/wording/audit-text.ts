/** Says what an entry of the audit log asked for, and how that ended. */
import { shortCid } from '../words.ts';
import { daemonTitle } from './daemon-text.ts';

interface Entry {
  readonly method: string;
  readonly path: string;
  readonly subjects: readonly string[];
}

/**
 * By route. `{x}` is a parameter of the path or the query, and `{subjects}` is what the body and
 * the answer named. A part in square brackets is left out if its value is missing.
 */
const changes: Readonly<Record<string, string>> = {
  'POST /v1/content': 'Add content[ "{name}"][ as {subjects}]',
  'POST /v1/pins': 'Pin {subjects}',
  'POST /v1/pins/batch': 'Change the pins[ {subjects}]',
  'POST /v1/pins/retry': 'Retry failed copies',
  'PUT /v1/pins/{cid}': 'Set the policy of the pin {cid}',
  'DELETE /v1/pins/{cid}': 'Remove the pin {cid}',
  'POST /v1/pins/{cid}/verify': 'Verify the copies of {cid}',
  'PUT /v1/public/{cid}': 'Make {cid} public',
  'DELETE /v1/public/{cid}': 'Make {cid} private',
  'POST /v1/shares': 'Create a share[ ({subjects})]',
  'DELETE /v1/shares/{id}': 'End the share {id}',
  'PUT /v1/names/{name}': 'Change @{name}',
  'DELETE /v1/names/{name}': 'Remove @{name}',
  'POST /v1/names/{name}/content': 'Add a version to @{name}',
  'POST /v1/names/{name}/rollback': 'Roll back @{name}',
  'POST /v1/names/{name}/files': 'Edit files in @{name}[: {edits}]',
  'PUT /v1/names/{name}/files/{*path}': 'Write @{name}/{path}',
  'DELETE /v1/names/{name}/files/{*path}': 'Delete @{name}/{path}',
  'GET /v1/names/{name}/key': 'Export the IPNS key of @{name}',
  'PUT /v1/names/{name}/key': 'Import an IPNS key for @{name}',
  'PUT /v1/names/{name}/follow': 'Make @{name} follow another name',
  'DELETE /v1/names/{name}/follow': 'Make @{name} stop following',
  'PUT s3://{name}/': 'Make or configure the bucket @{name}[: {subjects}]',
  'DELETE s3://{name}/': 'Remove the bucket @{name}, or a setting of it[: {subjects}]',
  'POST s3://{name}/': 'Delete objects in @{name}[: {subjects}]',
  'PUT s3://{name}/{*path}': 'Write @{name}/{path}[, part {partNumber}]',
  'POST s3://{name}/{*path}': 'Begin or complete an upload to @{name}/{path}',
  'DELETE s3://{name}/{*path}': 'Delete @{name}/{path}[, upload {uploadId}]',
  'POST /v1/index/{type}': 'Write entries of the index {type}',
  'PUT /v1/index/{type}/{key}': 'Write {key} in the index {type}',
  'DELETE /v1/index/{type}/{key}': 'Delete {key} from the index {type}',
  'POST /v1/indexing/rebuild': 'Rebuild the search index',
  'POST /v1/locks/{name}': 'Take the lock {name}',
  'POST /v1/locks/{name}/renew': 'Renew the lock {name}',
  'DELETE /v1/locks/{name}': 'Release the lock {name}',
  'POST /v1/gc': 'Collect garbage',

  'POST /v1/sign-in-codes': 'Make a link that signs in to the dashboard',
  'POST /v1/tokens': 'Create a join token',
  'DELETE /v1/tokens/{id}': 'Revoke the join token {id}',
  'POST /v1/api-tokens': 'Create an API token[ with the id {subjects}]',
  'DELETE /v1/api-tokens/{id}': 'Revoke the API token {id}',
  'DELETE /v1/members/{name}': 'Forget {name}',
  'POST /v1/members/{name}/role': 'Change the role, rank or zone of {name}',
  'POST /v1/members/{name}/revoke': 'Revoke the certificate of {name}',
  'POST /v1/members/{name}/scrub': 'Check all copies on {name}',
  'POST /v1/network-keys': 'Add a network key',
  'POST /v1/network-keys/switch': 'Switch to the new network key',
  'POST /v1/network-keys/retire': 'Retire the earlier network keys',
  'POST /v1/authority/rotate': 'Replace the CA key',
  'POST /v1/authority/retire': 'Retire the earlier CA keys',
  'GET /v1/s3-seed': 'Export the seed of the S3 keys',
  'POST /v1/suspended/resume': 'Resume what a restore has suspended',
  'GET /v1/backup': 'Download a backup',
  'PUT /v1/backup/holds/{id}': 'Hold copies for the backup {id}',
  'DELETE /v1/backup/holds/{id}': 'End the hold of the backup {id}',
  'POST /v1/backup/blocks': 'Read blocks for a backup',
  'PUT /v1/backup/last': 'Record a complete backup',
  'PUT /v1/backup/targets/{id}': 'Record the condition of the backup target {id}',
  'PUT /v1/backup/schedule': 'Schedule backups',
  'DELETE /v1/backup/schedule': 'End the schedule of backups',
  'POST /v1/backup/lacking': 'Find the pins that have no copy',
  'POST /v1/backup/content': 'Restore content from a backup',
  'GET /v1/federation/service.json': 'Read the configuration and secret of ipfs-cluster',

  'POST /v1/alerts/test': 'Send a test notification',
  'POST /v1/alerts/silences': 'Silence an alert',
  'DELETE /v1/alerts/silences/{id}': 'End the silence {id}',
  'PUT /v1/settings/{key}': 'Change the setting {key}',
  'DELETE /v1/settings/{key}': 'Reset the setting {key}',
  'POST /v1/leader/transfer': 'Hand over the lead[ to {subjects}]',
  'PUT /v1/drains/{name}': 'Drain {name}',
  'DELETE /v1/drains/{name}': 'Put {name} back in service',
  'POST /v1/leave': 'Leave the cluster',
  'PUT /v1/pause': 'Pause the cluster',
  'DELETE /v1/pause': 'Resume the cluster',
  'POST /v1/safe-to-stop': 'Reserve the turn to stop',
  'DELETE /v1/safe-to-stop': 'Give back the turn to stop',
  'POST /v1/update': 'Begin an update',
  'POST /v1/update/failures': 'Report a failed update',
  'DELETE /v1/update/rejections/{release}': 'Allow the release {release} again',
  'POST /v1/recovery': 'Force a new epoch',
  'PUT /v1/daemons/{daemon}': 'Switch the automatic restarts of {daemon}[ on {node}]',
  'POST /v1/daemons/{daemon}/start': 'Start {daemon}[ on {node}]',
  'POST /v1/daemons/{daemon}/stop': 'Stop {daemon}[ on {node}]',
  'POST /v1/daemons/{daemon}/restart': 'Restart {daemon}[ on {node}]',
  'POST /v1/daemons/{daemon}/renew': 'Renew the chain store of {daemon}[ on {node}]',
  'POST /v1/adoption/peers': 'Adopt the peers of an ipfs-cluster',
  'POST /v1/adoption/pins': 'Adopt pins of an ipfs-cluster',
  'POST /v1/adoption/removals': 'Adopt removals of an ipfs-cluster[: {subjects}]',
  'POST /v1/adoption/finish': 'Finish the adoption of an ipfs-cluster',

  'POST /pinning/pins': 'Make a pinning request[ for {subjects}]',
  'POST /pinning/pins/{id}': 'Replace the pinning request {id}',
  'DELETE /pinning/pins/{id}': 'Remove the pinning request {id}',
  'POST /api/dashboard/daemon/action': 'Control a daemon[: {subjects}]',
  'POST /api/dashboard/cluster/action': 'Control ipfs-cluster[: {subjects}]',
  'POST /api/dashboard/backends/{daemon}/restart': 'Restart {daemon}',
  'PUT /api/dashboard/cluster/config/{which}': 'Change the configuration of ipfs-cluster',
  'POST /api/dashboard/cluster/config/create': 'Create a configuration for ipfs-cluster',
  'POST /api/v0/{*command}': 'Run "ipfs {command}"[ on {arg}][ for {subjects}]',
  'POST /add': 'Add content[ "{name}"][ as {subjects}]',
  'POST /pins/recover': 'Retry failed copies',
  'POST /pins/{cid}/recover': 'Retry the failed copies of {cid}',
  'POST /pins/{*path}': 'Pin {path}',
  'DELETE /pins/{*path}': 'Remove the pin {path}',
  'POST /ipfs/gc': 'Collect garbage',
};

const routes = Object.entries(changes).map(([route, text]) => {
  const pattern = route.replace(/\{\*(\w+)\}/, '(?<$1>.*)').replace(/\{(\w+)\}/g, '(?<$1>[^/]+)');
  return { pattern: new RegExp(`^${pattern}$`), text };
});

const subjectsShownMax = 3;

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function subjectsText(subjects: readonly string[]): string {
  const rest = subjects.length - subjectsShownMax;
  const shown = subjects.slice(0, subjectsShownMax).join(', ');
  return rest > 0 ? `${shown} and ${rest} more` : shown;
}

/** The request as it was sent. It stands in for a route that this release does not know. */
export const requestText = ({ method, path }: Entry): string => `${method} ${path}`;

/** In the imperative, because the request may have been refused. */
export function changeText(entry: Entry): string {
  const [path = '', query = ''] = entry.path.split(/\?(.*)/s);
  const request = `${entry.method} ${path}`;
  const route = routes.find(({ pattern }) => pattern.test(request));
  if (route === undefined) return requestText(entry);
  const values = new Map<string, string>();
  const args: string[] = [];
  for (const pair of query.split('&')) {
    const [key = '', value = ''] = pair.replaceAll('+', ' ').split(/=(.*)/s);
    if (key === 'arg') args.push(decoded(value));
    if (!values.has(key)) values.set(key, decoded(value));
  }
  for (const [key, value] of Object.entries(route.pattern.exec(request)?.groups ?? {}))
    values.set(key, decoded(value));
  values.set('subjects', subjectsText(entry.subjects));
  // The other subject of an edit is the name's new CID.
  values.set('edits', subjectsText(entry.subjects.filter((one) => one.includes(' /'))));
  values.set('arg', subjectsText(args));
  values.set('daemon', daemonTitle(values.get('daemon') ?? ''));
  values.set('command', values.get('command')?.replaceAll('/', ' ') ?? '');
  return route.text
    .replace(/\[([^{]*\{(\w+)\}[^\]]*)\]/g, (_all, part, key) => (values.get(key) ? part : ''))
    .replace(/\{(\w+)\}/g, (_all, key) => values.get(key) ?? '')
    .trimEnd();
}

export const withShortCids = (text: string): string =>
  text.replace(/\b(Qm\w{44}|ba[a-z2-7]{50,})\b/g, shortCid);

const reasons: Readonly<Record<number, string>> = {
  400: 'invalid request',
  401: 'no valid token',
  403: 'not allowed',
  404: 'not found',
  409: 'conflict',
  412: 'changed meanwhile',
  413: 'too large',
  429: 'too many requests',
  503: 'unavailable',
  504: 'timed out',
  507: 'no space',
};

/** A null status means that the client left before the answer. */
export function outcomeText(status: number | null): string {
  if (status === null) return 'not known';
  if (status < 400) return 'done';
  return `${status < 500 ? 'refused' : 'failed'} (${reasons[status] ?? `HTTP ${status}`})`;
}
