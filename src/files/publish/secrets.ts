/**
 * Recognises files that look like keys or secrets, by their names and by how they begin. It guards
 * against a mistake, and is no scanner: a secret in an unknown form passes.
 */
import { isExcluded } from '#base/system/exclude.ts';

/** How much of a file's beginning is examined. */
export const scannedBytes = 16 * 1024;

const secretFolder = /^\.(git|hg|svn|ssh|gnupg|aws|kube|docker|ipfs|ipfs-cluster|bellwether)$/i;

const isSecretFolder = (name: string): boolean => secretFolder.test(name);

const secretNames: readonly (readonly [why: string, name: RegExp])[] = [
  ['environment variables', /^\.envrc$|\.env$|^\.env\.(?!(.*\.)?(example|sample|template|dist)$)/i],
  ['environment variables', /^env\.(local|dev(elopment)?|staging|prod(uction)?)$/i],
  ['a private key', /^id_(rsa|dsa|ecdsa|ed25519)([_-][\w-]+)?(\.bak|\.old)?$/i],
  ['a private key', /\.(key|ppk)$|^(?!.*pub).*key.*\.pem$/i],
  ['a key store', /\.(p12|pfx|jks|keystore|kdbx)$/i],
  ['credentials', /^\.(netrc|npmrc|pypirc|pgpass|htpasswd|git-credentials)$/i],
  ['credentials', /^((credentials|secrets?)\.(json|ya?ml|toml)|kubeconfig|http\.token)$/i],
  ['credentials', /^wp-config\.php$|\.(tfstate(\.backup)?|tfvars)$/i],
  ["a shell's history", /^\.\w+_history$/],
];

const secretContents: readonly (readonly [why: string, content: RegExp])[] = [
  // The armour alone occurs in manuals and libraries, so a line of the key must follow.
  ['a private key', /-----BEGIN [A-Z ]{0,20}PRIVATE KEY( BLOCK)?-----[^"'`]{0,200}?[\w+/]{60}/],
  ['a private key', /^PuTTY-User-Key-File-\d|AGE-SECRET-KEY-1[0-9A-Z]{58}/],
  // Private keys in the configuration of kubo or ipfs-cluster, and in a JSON Web Key.
  ['a private key', /"(PrivKey|private_key)": ?"CA[\w+/]{40}/],
  [
    'a private key',
    /"(kty|crv|x|n)": ?"[\w-]+",\s*"d": ?"[\w-]{43}|"d": ?"[\w-]{43,700}",\s*"(kty|crv|x|n|p)"/,
  ],
  ['the key of a private network', /^\/key\/swarm\/psk\//],
  ['a backup of a cluster', /^BWBACK1\n/],
  ['an access token', /\b(bwat_[0-9a-f]{12}_[0-9a-f]{64}|gh[pousr]_[A-Za-z0-9]{36})\b/],
  ['the link of a share', /\bbwsh_[0-9a-f]{40}\b/],
  ['an access token', /aws_secret_access_key ?= ?"?(?![\w+/]{0,40}EXAMPLE)[\w+/]{40}/i],
];

/** The secret key of an Ed25519 or RSA pair in libp2p's protobuf, as `name export` writes it. */
function isLibp2pKey(head: Buffer): boolean {
  const start = head.toString('hex', 0, 12);
  return (
    (head.length === 68 && start.startsWith('08011240')) || /^080012.{4}3082.{4}020100/.test(start)
  );
}

/** What a file that begins like this holds, or null if nothing in it looks secret. */
export function secretIn(bytes: Uint8Array): string | null {
  const head = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, scannedBytes));
  if (isLibp2pKey(head)) return 'a private key';
  const text = head.toString('latin1');
  return secretContents.find(([, content]) => content.test(text))?.[0] ?? null;
}

/** Passes a stream on, and keeps its beginning for `secretIn`. */
export function watchHead(source: AsyncIterable<Uint8Array>): {
  readonly bytes: AsyncIterable<Uint8Array>;
  secret(): string | null;
} {
  let head: Buffer = Buffer.alloc(0);
  async function* bytes(): AsyncGenerator<Uint8Array> {
    for await (const chunk of source) {
      if (head.length < scannedBytes)
        head = Buffer.concat([head, chunk.subarray(0, scannedBytes - head.length)]);
      yield chunk;
    }
  }
  return { bytes: bytes(), secret: () => secretIn(head) };
}

export interface Examined {
  readonly path: string;
  readonly type: string;
  /** From `secretIn`, if the file's content was examined. */
  readonly secret?: string | null | undefined;
}

export interface Suspect {
  /** A folder's path ends with a slash. */
  readonly path: string;
  readonly why: string;
}

function suspectOf({ path, type, secret }: Examined): Suspect | null {
  const names = path.split('/');
  const folders = type === 'directory' ? names : names.slice(0, -1);
  const at = folders.findIndex(isSecretFolder);
  if (at >= 0)
    return { path: `${names.slice(0, at + 1).join('/')}/`, why: 'private history or settings' };
  if (type === 'directory') return null;
  const why = secret ?? secretNames.find(([, name]) => name.test(names.at(-1) ?? ''))?.[0];
  return why === undefined ? null : { path, why };
}

/** A glob allows the paths that it would exclude, so a folder's glob covers its contents. */
function isAllowed(globs: readonly string[], path: string): boolean {
  const names = path.split('/');
  return names.some(
    (name, at) =>
      name !== '' && isExcluded(globs, names.slice(0, at + 1).join('/'), at < names.length - 1),
  );
}

/** The entries that look secret and match none of the `allowed` globs, each folder only once. */
export function suspectsAmong(entries: Iterable<Examined>, allowed: readonly string[]): Suspect[] {
  const found = new Map<string, Suspect>();
  for (const entry of entries) {
    const suspect = suspectOf(entry);
    if (suspect !== null) found.set(suspect.path, suspect);
  }
  return [...found.values()].filter(({ path }) => !isAllowed(allowed, path));
}

const suspectsShownMax = 20;

/** The beginning of a refusal. Its remedy follows on the last line. */
export function suspectsText(suspects: readonly Suspect[]): string {
  const lines = suspects
    .slice(0, suspectsShownMax)
    .map(({ path, why }) => `  ${path.replace(/\p{Cc}/gu, '?')}: ${why}\n`);
  const more = suspects.length - lines.length;
  const rest = more > 0 ? `  and ${more} more\n` : '';
  return `nothing was made public, because this looks secret:\n${lines.join('')}${rest}`;
}
