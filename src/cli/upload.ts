/** Streams a local file or folder to an agent; used by `add` and the demo. */

import { basename, resolve } from 'node:path';
import type { Client, InputOf } from '#api/client/index.ts';
import { carType } from '#content/ipld/media-type.ts';
import type { WaitFields } from './copies.ts';
import { countBytes, readLocalFile, type Tree, tarOfFiles, tarOfLocalTree } from './local-tree.ts';
import type { RuleFields } from './pin-options.ts';

export interface UploadOptions {
  readonly rule?: RuleFields;
  readonly name?: string | undefined;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly profile?: InputOf<'addContent'>['profile'];
  /** The file is a CAR whose DAGs are to be stored. */
  readonly car?: boolean | undefined;
  /** For a CAR: the roots to pin, in place of those in its header. */
  readonly root?: string[] | undefined;
  readonly index?: boolean | undefined;
  readonly wait?: WaitFields;
  readonly onBytes?: (count: number) => void;
}

const fileType = ({ car }: UploadOptions): InputOf<'addContent'>['contentType'] =>
  car ? carType : 'application/octet-stream';

/** The default is left out. */
const indexOf = ({ index }: UploadOptions): false | undefined =>
  index === false ? false : undefined;

/** In a query, one empty value stands for a rule without terms. */
const ruleQueryOf = ({ rule }: UploadOptions) => ({ ...rule, on: rule?.on?.join(',') });

/** The name of the pin of a path, or of `-` for standard input, unless another is given. */
export const pinNameOf = (path: string): string =>
  path === '-' ? 'stdin' : basename(resolve(path));

/** The query that every upload has. */
const queryOf = (options: UploadOptions, nameDefault: string) => ({
  name: options.name ?? nameDefault,
  min: options.min,
  max: options.max,
  ...ruleQueryOf(options),
  index: indexOf(options),
  root: options.root,
  ...options.wait,
});

/** A folder's attributes are in its archive. */
function preservingOf({ isFolder, attributes }: Tree) {
  if (attributes === undefined) return {};
  if (isFolder) return { preserve: true };
  return { mode: attributes.mode?.toString(8), mtime: attributes.mtime };
}

export function upload(client: Client, path: string, tree: Tree, options: UploadOptions) {
  const { profile, onBytes = () => undefined } = options;
  const body = tree.isFolder ? tarOfLocalTree(path, tree, onBytes) : readLocalFile(path, onBytes);
  const contentType = tree.isFolder ? 'application/x-tar' : fileType(options);
  const query = queryOf(options, basename(resolve(path)));
  return client.addContent({
    ...query,
    ...preservingOf(tree),
    profile,
    bytes: tree.bytes,
    contentType,
    body,
  });
}

/** Stores a stream of unknown length as one file. */
export function uploadStream(
  client: Client,
  source: AsyncIterable<Uint8Array>,
  options: UploadOptions,
) {
  const { profile, onBytes = () => undefined } = options;
  const contentType = fileType(options);
  const body = countBytes(source, onBytes);
  return client.addContent({ ...queryOf(options, pinNameOf('-')), profile, contentType, body });
}

/** Stores CAR files as one import. The pins get the name of the first file. */
export function uploadCars(client: Client, paths: readonly string[], options: UploadOptions) {
  const body = tarOfFiles(paths, options.onBytes ?? (() => undefined));
  const query = queryOf(options, basename(paths[0] ?? ''));
  return client.addContent({ ...query, car: true, contentType: 'application/x-tar', body });
}
