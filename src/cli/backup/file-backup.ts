/**
 * Makes, verifies and restores a backup in one file. It gets its name only after it has been read
 * back from the disk. Verifying and restoring need no agent, and their code is loaded on demand.
 */

import { existsSync, lstatSync, statSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { type Client, ClientError } from '#api/client/index.ts';
import { present } from '#base/assert.ts';
import { asAgentError } from '#base/error.ts';
import { syncPath } from '#base/system/durable-file.ts';
import { seedInBackup } from '#base/wire/trust/s3-key.ts';
import { listOf, plural } from '#base/words.ts';
import type { Secrets } from '#fleet/operations/recovery/name-keys.ts';
import type {
  BackupInfo,
  ReadBackup,
  Restored,
  RestoreOptions as RestoreRequest,
} from '#fleet/operations/recovery/restore.ts';
import { intoFile, writeAtomically } from '../atomic-output.ts';
import { nullIfMissing } from '../client/failure.ts';
import { namesIn } from '../commands/name.ts';
import { localFolder, withAgentClient } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { passphraseOf, spellingsOf, withSpellings } from '../passphrase.ts';
import { programText } from '../program-name.ts';
import { clean } from '../table.ts';
import { checkRoom } from './file-room.ts';
import { withHold } from './hold.ts';
import type { BackupOptions, RestoreOptions } from './options.ts';

const loadRestore = () => import('#fleet/operations/recovery/restore.ts');

export const namedPinText = (cid: string, name?: string): string =>
  name ? `${cid} (${clean(name)})` : cid;

function missingText({ pinsMissing }: BackupInfo): string {
  if (pinsMissing === null || pinsMissing.count === 0) return '';
  const { count, first, names } = pinsMissing;
  const lines = first.map((cid, at) => `  ${namedPinText(cid, names[at])}\n`);
  const more = count > first.length ? `  and ${count - first.length} more\n` : '';
  return `NOT in it: the blocks of ${plural(count, 'pin')}:\n${lines.join('')}${more}`;
}

/** Empty if there are none. */
export function keyListText(names: readonly string[], withSeed: boolean): string {
  const ofNames = listOf(names.map((name) => `@${name}`));
  const parts = [
    names.length > 0 && `the IPNS ${names.length === 1 ? 'key' : 'keys'} of ${ofNames}`,
    withSeed && 'the seed of the S3 keys',
  ];
  return parts.filter(Boolean).join(', and ');
}

type Keys = Pick<BackupInfo, 'ipnsKeys' | 's3Keys'>;

const keysThatAre = (state: 'included' | 'leftOut', { ipnsKeys, s3Keys }: Keys): string =>
  keyListText(ipnsKeys[state], s3Keys === state);

/** The keys that the earlier backup has sealed and the later one leaves out. */
const keysOnlyIn = (earlier: Keys, later: Keys): string =>
  keyListText(
    later.ipnsKeys.leftOut.filter((name) => earlier.ipnsKeys.included.includes(name)),
    later.s3Keys === 'leftOut' && earlier.s3Keys === 'included',
  );

function keysText(keys: Keys): string {
  const included = keysThatAre('included', keys);
  const leftOut = keysThatAre('leftOut', keys);
  const advice = 'On a master, backup with --key-file or --ask-passphrase includes the keys';
  return (
    (included && `sealed in it: ${included}\n`) + (leftOut && `NOT in it: ${leftOut}. ${advice}\n`)
  );
}

export const pinsetLackText = (why: string): string =>
  `it may lack the latest pins that were added through ipfs-cluster (${clean(why)})`;

function backupText(facts: BackupInfo): string {
  const { createdAt, clusterId, epochNumber, epoch, index, pins, members } = facts;
  const whole = facts.linearizable
    ? ''
    : 'No leader could be asked: writes acknowledged elsewhere may be missing.\n';
  const { pinsetLack } = facts;
  const warning = pinsetLack === undefined ? '' : `warning: ${pinsetLackText(pinsetLack)}\n`;
  const complete = plural(facts.pinsWithBlocks, 'pin');
  const blocks =
    facts.blocks === null
      ? 'without blocks: only the catalog, and NO content'
      : `${plural(facts.blocks, 'block')} of ${facts.blockBytes} bytes, of ${complete}`;
  return (
    `cluster ${clusterId}, epoch ${epochNumber} (${epoch}), made ${createdAt} by ${facts.node}\n` +
    `log entry ${index}, ${plural(members, 'member')}, ${plural(pins, 'pin')}, ` +
    `catalog digest ${facts.digest}\n` +
    `${blocks}\n${missingText(facts)}${whole}${warning}`
  );
}

/** The path to write to. It must be a regular file or absent, since the backup replaces it. */
function targetOf(file: string): string {
  const path = resolve(file);
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
    throw new ExitError(
      'usage',
      `${path} is a folder: name the file to write, as ${join(path, 'cluster.backup')}`,
    );
  const isFile = lstatSync(path, { throwIfNoEntry: false })?.isFile() ?? true;
  if (file !== '-' && isFile) return path;
  throw new ExitError(
    'usage',
    `${file}: a backup is read back after it was written, so it needs an ordinary file, no pipe, ` +
      'device or link: name one, as cluster.backup, and send that on',
  );
}

/** What the backup lacks that an earlier one may have, or null. */
function lackOf(facts: BackupInfo, wantsKeys: boolean): string | null {
  const { pinsMissing, linearizable, pinsetLack } = facts;
  const { count } = pinsMissing ?? { count: 0 };
  if (count > 0) return `no member had all blocks of ${plural(count, 'pin')}; the rest is in it`;
  if (!linearizable) return 'no leader could be asked: it may lack what was written last';
  if (pinsetLack !== undefined) return pinsetLackText(pinsetLack);
  const leftOut = keysThatAre('leftOut', facts);
  return wantsKeys && leftOut ? `the agent could not give ${leftOut}; the rest is in it` : null;
}

/** Whether the earlier backup has what this one lacks. */
async function hasMore(
  earlier: string,
  { facts, missing }: ReadBackup,
  passphrase?: Uint8Array,
): Promise<boolean> {
  if ((statSync(earlier, { throwIfNoEntry: false })?.size ?? 0) === 0) return false;
  const { readBackup } = await loadRestore();
  const before = await readBackup(earlier, passphrase).catch(() => null);
  if (before === null) return true; // an unreadable file is not overwritten
  const { epoch, index } = before.facts;
  const isContained = epoch === facts.epoch && index <= facts.index;
  const isLatest = facts.linearizable && facts.pinsetLack === undefined;
  if (!isLatest && !isContained) return true;
  if (keysOnlyIn(before.facts, facts) !== '') return true;
  const whole = new Set(before.whole);
  return missing === null ? whole.size > 0 : missing.some((cid) => whole.has(cid));
}

/** Says which keys only the earlier backup has, or returns null. */
async function keysLost(earlier: string, facts: BackupInfo): Promise<string | null> {
  if (keysThatAre('leftOut', facts) === '' || !existsSync(earlier)) return null;
  const { readBackup } = await loadRestore();
  const lost = await readBackup(earlier).then(
    (before) => keysOnlyIn(before.facts, facts),
    // An encrypted file has the keys of its time.
    (thrown) => asAgentError(thrown).code === 'forbidden' && keysThatAre('leftOut', facts),
  );
  return lost ? `it lacks ${lost}; give --key-file or --ask-passphrase` : null;
}

/** Reports missing keys only if a passphrase was given, which shows that they are expected. */
function keysAbsent(keys: Keys, passphrase?: Uint8Array): string | null {
  const leftOut = keysThatAre('leftOut', keys);
  return passphrase && leftOut ? `the backup does not have ${leftOut}` : null;
}

/** The keys that the agent can give. A backup without some is better than none in an outage. */
async function secretsOf(client: Client): Promise<Secrets> {
  const secrets = new Map<string, Uint8Array>();
  try {
    for (const { name, ipns } of (await namesIn(client, 'linearizable')).names) {
      if (ipns === null) continue;
      const key = await client.exportNameKey({ name }).catch(nullIfMissing);
      if (key !== null) secrets.set(key.ipns, Buffer.from(key.secret, 'base64'));
    }
    const seed = await client.exportKeySeed().catch(nullIfMissing);
    if (seed !== null) secrets.set(seedInBackup, Buffer.from(seed.secret, 'base64'));
  } catch (cause) {
    if (!(cause instanceof ClientError)) throw cause;
    if (cause.code === 'forbidden') {
      const text = `a backup with keys needs a master and an admin token: ${cause.message}`;
      throw new ExitError('refused', text, { cause });
    }
    if (!['not-leader', 'no-quorum', 'timeout'].includes(cause.code)) throw cause;
  }
  return secrets;
}

export async function download(
  client: Client,
  query: { readonly blocks: boolean },
  passphrase: Uint8Array | undefined,
): Promise<AsyncIterable<Uint8Array>> {
  if (passphrase === undefined) return (await client.getBackup(query)).body;
  const { withSealedKeys } = await import('#fleet/operations/recovery/name-keys.ts');
  const secrets = await secretsOf(client);
  const { body } = await client.getBackup(query);
  return secrets.size === 0 ? body : withSealedKeys(body, secrets, passphrase);
}

async function writeDraft(
  client: Client,
  draft: string,
  {
    options,
    io,
    passphrase,
  }: { options: BackupOptions; io: Io; passphrase: Uint8Array | undefined },
): Promise<void> {
  async function stored(blocks: boolean): Promise<AsyncIterable<Uint8Array>> {
    const plain = await download(client, { blocks }, passphrase);
    if (passphrase === undefined) return plain;
    return (await loadRestore()).encryptBackup(plain, passphrase);
  }
  if (options.catalogOnly) return intoFile(draft, await stored(false), 0o600);
  const watched = await checkRoom(client, dirname(draft), localFolder(options, io.env));
  await withHold(client, async (hold) => {
    // A backup in an outage is worth the most, and what is deleted meanwhile shows as missing.
    await Promise.allSettled([hold(null)]);
    await intoFile(draft, watched(await stored(true)), 0o600);
  });
}

/** Only a file that has the content of every pin is called whole. */
function verdictOf({ pins, pinsWithBlocks, blocks }: BackupInfo): string {
  if (pinsWithBlocks === pins) return 'whole';
  return blocks === null ? 'undamaged, but has NO content' : 'undamaged, but lacks content';
}

const encryptionText = ({ encrypted }: BackupInfo): string =>
  encrypted ? 'encrypted with the key\n' : 'not encrypted; --key-file encrypts a new one\n';

const fileText = (facts: BackupInfo): string =>
  `${verdictOf(facts)}\n${backupText(facts)}${encryptionText(facts)}${keysText(facts)}`;

export async function makeBackup(file: string, options: BackupOptions, io: Io) {
  if (options.catalogOnly && options.withBlocks)
    throw new ExitError('usage', 'give either --catalog-only or --with-blocks');
  const path = targetOf(file);
  const given = await passphraseOf(options, io, { isNew: true });
  const passphrase = given && spellingsOf(given)[0];
  const make = async (client: Client, draft: string) => {
    await writeDraft(client, draft, { options, io, passphrase });
    await syncPath(draft);
    const { readBackup } = await loadRestore();
    const made = await readBackup(draft, passphrase);
    const { facts } = made;
    const lacks = lackOf(facts, passphrase !== undefined) ?? (await keysLost(path, facts));
    // Keep the earlier backup: it may hold the only copy of what is missing.
    const isBeside = lacks !== null && (await hasMore(path, made, passphrase));
    const to = isBeside ? `${path}.incomplete` : path;
    await rename(draft, to);
    await syncPath(dirname(to));
    return {
      value: { file: to, ...facts },
      text: `${to} was read back ${fileText(facts)}`,
      lacks: isBeside ? `${lacks}. ${path} stays as it was` : lacks,
    };
  };
  return withAgentClient(options, io, (client) =>
    writeAtomically(path, (draft) => make(client, draft)),
  );
}

export async function verify(file: string, options: BackupOptions, io: Io) {
  const passphrase = await passphraseOf(options, io, { isNew: false });
  const { verifyBackup } = await loadRestore();
  const facts = await withSpellings(passphrase, (spelling) =>
    verifyBackup(resolve(file), spelling),
  );
  const opens = passphrase && keysThatAre('included', facts) ? 'the keys open\n' : '';
  const text = `${file} is ${fileText(facts)}${opens}`;
  return { value: { file, ...facts }, text, lacks: keysAbsent(facts, passphrase) };
}

function keptText({ count, until }: Restored['pinsKept']): string {
  if (count === 0) return '';
  return (
    `The expiry of ${plural(count, 'pin')} is put off until ${until}, in case it was prolonged ` +
    'since the backup. Prolong again what is to stay longer.\n'
  );
}

function restoredKeysText({ ipnsKeys, ipnsKeysRestored: { included, leftOut } }: Restored): string {
  const restored = included.length === 0 ? '' : `restored: ${keyListText(included, false)}\n`;
  if (leftOut.length === 0) return restored;
  const isSealed = ipnsKeys.included.length > included.length;
  const remedy = isSealed
    ? 'The backup has sealed keys: restore into an empty folder with --key-file or --ask-passphrase'
    : "It is not in the backup; 'name import' gives back a key from 'name export'";
  const loss = `NOT restored: ${keyListText(leftOut, false)}, so no new IPNS records are signed`;
  return `${restored}${loss}. ${remedy}\n`;
}

function restoredSeedText({ s3Keys, s3KeysRestored }: Restored): string {
  if (s3KeysRestored === 'none') return '';
  if (s3KeysRestored === 'included') return `restored: ${keyListText([], true)}\n`;
  const remedy =
    s3Keys === 'included'
      ? 'Restore into an empty folder with --key-file or --ask-passphrase, or make'
      : 'Make';
  const loss = `NOT restored: ${keyListText([], true)}, so no S3 key works`;
  return `${loss}. ${remedy} new ones with 'api-token create --s3'\n`;
}

function suspendedText({ suspended }: Restored): string {
  if (suspended.length === 0) return '';
  const words = { name: 'public name', pin: 'public pin', share: 'share', token: 'API token' };
  const counts = [...Map.groupBy(suspended, ({ kind }) => kind)].map(([kind, some]) =>
    plural(some.length, words[kind]),
  );
  return (
    `SUSPENDED, in case they were withdrawn after the backup: ${counts.join(', ')}. Once the ` +
    `agent runs, \`${programText()} suspended\` lists them, and resumes them with --resume or ` +
    '--resume-all.\n'
  );
}

function rulesText({ pins, nodes }: Restored['absentInRules']): string {
  if (pins === 0) return '';
  return (
    `Rules of ${plural(pins, 'pin')} name nodes of the old cluster: ${nodes.join(', ')}. ` +
    'Join the machines under those names, or such a pin may lack copies until ' +
    "'pin add CID --on NODE' or '--anywhere' changes its rule.\n"
  );
}

export async function restore(
  file: string,
  options: RestoreOptions,
  sources: Pick<RestoreRequest, 'passphrase' | 'otherBlocks' | 'otherSecrets'>,
) {
  const { restoreBackup } = await loadRestore();
  const made = await restoreBackup({
    file: resolve(file),
    data: present(options.data, 'the option --data'),
    name: options.name ?? null,
    withBlocks: options.blocks !== false,
    ...sources,
    wallMs: Date.now(),
  });
  const text =
    `${made.data} holds the first master of a new cluster, and its catalog was read back whole\n` +
    `${backupText(made)}\nnew cluster ${made.newClusterId}, epoch 1 (${made.newEpoch})\n` +
    keptText(made.pinsKept) +
    restoredKeysText(made) +
    restoredSeedText(made) +
    suspendedText(made) +
    rulesText(made.absentInRules) +
    `start it: ${programText()} agent --role master --node-id ${made.name} --data ${made.data}\n` +
    'The others join it anew, with their blocks after `repair --as-new-node --force` on each; ' +
    'the old cluster is untouched and knows nothing of it.\n';
  const keys = { ipnsKeys: made.ipnsKeysRestored, s3Keys: made.s3KeysRestored };
  return { value: made, text, lacks: keysAbsent(keys, sources.passphrase) };
}
