/** Decoders of what lies on the disk: written by this program, by another version, or by people. */
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readConfig } from '#api/http/compat/dashboard/cluster-config.ts';
import { isTooDeep } from '#api/http/server/json-body.ts';
import { AgentError } from '#base/error.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { lastJoinRequest } from '#cluster/datadir/data-folder.ts';
import { extractBackup } from '#cluster/log/backup-file.ts';
import { crc32c } from '#cluster/log/crc32c.ts';
import { readLine } from '#cluster/log/event-line.ts';
import { parseHardState } from '#cluster/log/hard-state.ts';
import { parseHeader } from '#cluster/log/log-store.ts';
import { batchHeadBytes, encodeBatch, readHead, readRecords } from '#cluster/log/record.ts';
import { createRedundantFile, openRedundantFile } from '#cluster/log/redundant-file.ts';
import { readSegmentHead, scanSegment } from '#cluster/log/segment.ts';
import { readSnapshot } from '#cluster/log/snapshot-file.ts';
import { parseStart } from '#cluster/log/start-position.ts';
import { createAddressBook } from '#cluster/membership/address-book.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { loadNetworkKey } from '#cluster/mesh/network-key.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import { readCredentials } from '#cluster/trust/credentials.ts';
import { readClashMark } from '#cluster/trust/identity-clash.ts';
import { sendingKeyText } from '#cluster/trust/network-key-ring.ts';
import { openHostKey } from '#content/transfer/host-key.ts';
import type { DaemonView } from '#daemons/api.ts';
import { readSource } from '#daemons/cluster/follow-source.ts';
import { identityIn } from '#daemons/cluster/home.ts';
import { readKuboConfig } from '#daemons/kubo/kubo-config.ts';
import { readNote } from '#daemons/process.ts';
import { createLaunchNotes } from '#fleet/federation/federation.ts';
import { MemoryDisk } from '../../unit/cluster/log/memory-disk.ts';
import type { Decode, Decoders } from './decoder.ts';

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8');

/** The text itself where it is no JSON, or none that this program could write. */
function jsonOf(bytes: Uint8Array): unknown {
  const text = textOf(bytes);
  try {
    return isTooDeep(text) ? text : JSON.parse(text);
  } catch {
    return text;
  }
}

/** A batch of the log with one record, type and payload, whose sums are right. */
function readRecord(typed: Uint8Array): unknown {
  const { bytes: head } = encodeBatch({ seq: 1, link: 0, salt: 0, records: [] });
  const record = Buffer.concat([Buffer.alloc(8), typed]);
  record.writeUInt32LE(Math.max(0, typed.length - 1), 0);
  head.writeUInt32LE(record.length, 16);
  head.writeUInt32LE(1, 20);
  const headSum = crc32c(head.subarray(8, batchHeadBytes), 0);
  head.writeUInt32LE(headSum, 4);
  record.writeUInt32LE(crc32c(record.subarray(8), crc32c(record.subarray(0, 4), headSum)), 4);
  const whole = Buffer.concat([head, record]);
  const found = readHead(whole, 0, 0);
  if (found === null) throw new Error('the sum of the head is wrong');
  return readRecords(whole, 0, found);
}

function readSegment(bytes: Uint8Array): unknown {
  const whole = Buffer.from(bytes);
  const head = readSegmentHead('segment', whole);
  return scanSegment(whole.subarray(0, head.bytes), head);
}

/** A small value in two copies whose sums are right, so it is JSON. */
const inTwin =
  (parse: (value: unknown) => unknown): Decode =>
  async (bytes) => {
    const place = { disk: new MemoryDisk(), dir: '/log', name: 'value' };
    await createRedundantFile(place, jsonOf(bytes));
    await openRedundantFile(place, parse);
  };

/** They need no file of their own. */
export const fromFiles: Decoders = {
  readRecord,
  readSegment,
  readEvent: (bytes) => readLine(textOf(bytes), null),
};

const sealed = (bytes: Uint8Array): Buffer =>
  Buffer.concat([bytes, createHash('sha256').update(bytes).digest()]);

/** `remove` takes the folder away that they read. */
export function openFileDecoders(): { readonly decoders: Decoders; remove(): void } {
  const root = mkdtempSync(join(tmpdir(), 'bellwether-decoders-'));
  let folders = 0;

  /** Reads the bytes as a file of this name. */
  function inFile(name: string, read: (folder: string, path: string) => unknown): Decode {
    const folder = join(root, String(++folders));
    const path = join(folder, name);
    mkdirSync(join(path, '..'), { recursive: true });
    return (bytes) => {
      writeFileSync(path, bytes);
      return read(folder, path);
    };
  }

  const refuse = (detail: string): never => {
    throw new AgentError('damaged', detail);
  };
  const directory = { hint: () => undefined, onChange: () => undefined };
  /** It tells all mistakes at once: only here may a refusal be long. */
  function config(data: string, file: string | null): unknown {
    try {
      return loadConfig({ file, env: {}, flags: { data } });
    } catch (thrown) {
      if (!(thrown instanceof AgentError)) throw thrown;
      throw new AgentError(thrown.code, 'configuration', { cause: thrown });
    }
  }
  const readBackup = inFile('cluster.backup', (folder, path) => extractBackup(path, folder));
  const readSnapshotFile = inFile('catalog.snapshot', (_, path) =>
    readSnapshot(path, (_index, chunks) => [...chunks].length),
  );
  return {
    decoders: {
      parseHardState: inTwin(parseHardState),
      parseStart: inTwin(parseStart),
      parseHeader: inTwin(parseHeader),
      loadConfig: inFile('config.yaml', config),
      readCertificateFile: inFile('certificate.jwt', (folder) => config(folder, null)),
      readNodeFile: inFile('node.json', lastJoinRequest),
      readAddressBook: inFile('addresses.json', (dir) => {
        const book = createAddressBook({ dir, own: () => [], onFailure: () => undefined });
        return book.start(directory as unknown as Directory);
      }),
      readLaunchNote: inFile('daemons/kubo/federation.json', (folder) =>
        createLaunchNotes(folder).read('kubo'),
      ),
      readCredentials: inFile('authority.json', (folder) => {
        writeFileSync(join(folder, 'certificate.jwt'), 'a.b.c');
        return readCredentials(folder);
      }),
      readClashMark: inFile('identity-clash.json', readClashMark),
      readKeyRing: inFile('network-keys.json', (dir) => sendingKeyText({ dir, file: null })),
      loadNetworkKey: inFile('network.key', (_, path) => loadNetworkKey(path, { create: false })),
      loadIdentity: inFile('identity.key', (dir) => loadIdentity(dir, { create: false })),
      openHostKey: inFile('host.key', (dir) => openHostKey(dir, refuse)),
      readProcessNote: inFile('process.json', readNote),
      readKuboConfig: inFile('config', readKuboConfig),
      readClusterIdentity: inFile('identity.json', identityIn),
      readSource: inFile('service.json', readSource),
      readClusterConfig: inFile('service.json', (folder) => {
        const view = { type: 'ipfs_cluster_service', mode: 'managed', folder };
        return readConfig(view as DaemonView, { clusterName: 'c', url: '' });
      }),
      readSnapshot: (bytes) => readSnapshotFile(sealed(bytes)),
      readBackup: (bytes) => readBackup(sealed(bytes)),
    },
    remove: () => rmSync(root, { recursive: true, force: true }),
  };
}
