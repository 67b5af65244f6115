/**
 * No decoder is forgotten: whatever reads foreign bytes in `src` is either fuzzed or named here with
 * the reason why its bytes are not foreign. A new one fails this test until it is one or the other.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { fromPeers } from './from-peers.ts';

const src = join(import.meta.dirname, '../../../src');
const tables = readdirSync(import.meta.dirname)
  .filter((name) => name.startsWith('from-'))
  .map((name) => readFileSync(join(import.meta.dirname, name), 'utf8'))
  .join('\n');
const isFuzzed = (name: string): boolean => new RegExp(`\\b${name}\\b`).test(tables);

/** The simulator's messages are its own. */
const sources = readdirSync(src, { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
  .map((entry) => join(entry.parentPath, entry.name))
  .map((path) => ({ path: relative(src, path), text: readFileSync(path, 'utf8') }))
  .filter(({ path }) => !path.startsWith('sim/'));

/** What makes values of bytes or text. */
const raw =
  /\b(JSON\.parse|decodeCbor|fromCbor|fromPeer|parseYaml|privateKeyFromProtobuf|CID\.(parse|decode)|tar\.extract|CarBlockIterator\.fromIterable|readBlockHead|read(Big)?U?Int\d*[BL]E|TextDecoder)\b|from '@ipld\/dag-pb'/;

/** Files with such calls outside `wire`, and the decoder that goes through them. */
const fuzzed: Readonly<Record<string, string>> = {
  'cluster/membership/address-book.ts': 'readAddressBook',
  'cluster/config/config.ts': 'loadConfig',
  'fleet/federation/federation.ts': 'readLaunchNote',
  'cluster/replica/snapshot-transfer.ts': 'decodeSnapshotHeader',
  'base/system/stored-file.ts': 'readNodeFile',
  'cluster/trust/identity-clash.ts': 'readClashMark',
  'cluster/trust/succession.ts': 'followStatement',
  'cluster/catalog/storage/dump.ts': 'restoreCatalog',
  'cli/pin-lists/details.ts': 'readPinLine',
  'cli/pin-lists/entry.ts': 'readPinLine',
  'content/ipld/car-sections.ts': 'readCar',
  'content/ipld/chain-snapshot.ts': 'verifySnapshot',
  'content/transfer/snapshot-stream.ts': 'answerSnapshotRequest',
  'content/ipld/cid-text.ts': 'parseCid',
  'content/ipns/ipns-id.ts': 'ipnsIdOf',
  'content/ipns/records.ts': 'verifyRecord',
  'content/ipld/dag.ts': 'linksOf',
  'content/ipld/ipld-codecs.ts': 'transcodeNode',
  'content/ipld/objects/info-field.ts': 'decodeEntryNode',
  'content/ipld/objects/object-node.ts': 'decodeEntryNode',
  'content/ipld/usual-links.ts': 'usualShardLinks',
  'content/transfer/tls/frames.ts': 'decodeContentFrames',
  'content/transfer/network/bitswap-messages.ts': 'decodeAnswers',
  'content/transfer/host-key.ts': 'openHostKey',
  'daemons/cluster/follow-source.ts': 'readSource',
  'daemons/cluster/home.ts': 'readClusterIdentity',
  'daemons/daemon-client.ts': 'clusterId',
  'daemons/kubo/kubo-config.ts': 'readKuboConfig',
  'daemons/lotus/chain-export.ts': 'decodeExportMessage',
  'daemons/process.ts': 'readProcessNote',
  'content/ipld/cid-reference.ts': 'parseCid',
  'api/http/compat/dashboard/cluster-config.ts': 'readClusterConfig',
  'api/http/gateway/gateway.ts': 'parseCid',
  'api/http/compat/pinning/schemas.ts': 'answerRequest',
  'api/http/server/json-body.ts': 'readJsonBody',
  'content/ipld/tar-folder.ts': 'readArchive',
  'cluster/mesh/identity.ts': 'loadIdentity',
  'replication/plan/metadata.ts': 'readContent',
  'api/s3/form-policy.ts': 'readFormPolicy',
  'files/buckets/policy-document.ts': 'readBucketPolicy',
  'base/system/saved-text.ts': 'readLines',
  'base/system/media-type.ts': 'extractText',
  'search/extract/formats/pdf.ts': 'extractText',
  'search/extract/formats/zip-parts.ts': 'extractText',
  'search/packs/format.ts': 'readPackText',
  'search/plan/links.ts': 'readLinks',
  'cluster/log/backup-file.ts': 'readBackup',
  'cluster/log/event-line.ts': 'readEvent',
  'cluster/log/record.ts': 'readRecord',
  'cluster/log/segment.ts': 'readSegment',
  'cluster/log/snapshot-file.ts': 'readSnapshot',
  'cluster/log/redundant-file.ts': 'parseHardState',
};

/** The others, and whose bytes they read. */
const own: Readonly<Record<string, string>> = {
  'cluster/catalog/names/apply-edits.ts': 'rows of this catalog',
  'cluster/catalog/index/apply-index.ts': 'rows of this catalog',
  'cluster/catalog/pins/pin-labels.ts': 'rows of this catalog',
  'cluster/catalog/pins/pin-sizes.ts': 'rows of this catalog',
  'cluster/catalog/fleet/query-fleet.ts': 'rows of this catalog',
  'cluster/catalog/fleet/query-federation.ts': 'rows of this catalog',
  'cluster/catalog/pins/query-files.ts': 'rows of this catalog',
  'cluster/catalog/index/query-index.ts': 'rows of this catalog',
  'cluster/catalog/fleet/query-monitoring.ts': 'rows of this catalog',
  'fleet/monitoring/history/journal.ts': 'lines that this node wrote; a damaged one is skipped',
  'cluster/catalog/pins/query-pins.ts': 'rows of this catalog',
  'cluster/catalog/replication/query-placements.ts': 'rows of this catalog',
  'fleet/federation/service-pinset.ts': 'rows that this process has written',
  'cluster/catalog/members/query-records.ts': 'rows of this catalog',
  'cluster/catalog/restore-fixup.ts': 'rows of this catalog',
  'cluster/catalog/storage/tables.ts': 'rows of this catalog',
  'search/local/derive.ts': 'rows of this catalog',
  'cluster/catalog/index/packs.ts': 'rows of this catalog',
  'files/backup/block-index.ts': 'rows of its own cache',
  'files/backup/pack-writer.ts': 'a constant',
  'files/backup/snapshots.ts': 'a list that it wrote, authenticated by the key of its target',
  'search/passed-queries.ts': 'JSON that it has just written',
  'search/local/vector-query.ts': 'rows of this catalog',
  'search/opensearch/client.ts': "answers of the operator's OpenSearch, decoded under a catch",
  'search/opensearch/vector-query.ts': 'names that the leader has written to OpenSearch',
  'search/embed/model-files.ts': 'a model with a pinned hash, or one that the operator named',
  'search/native/download.ts': 'a tarball that tar-stream reads; only a pinned file is kept',
  'search/native/npm-settings.ts': "the output of the user's npm, decoded under a catch",
  'base/system/child-server.ts': 'the input from its parent',
  'base/system/code-cache.ts': 'a file of this installation, used only if its checksum fits',
  'cli/lock/guard-process.ts': 'the input from its parent',
  'api/http/server/fleet-reads.ts': 'JSON that it has just written',
  'api/mcp/tools.ts': 'JSON that it has just written',
  'cli/passphrase.ts': "the user's own key file; what is no text counts as random bytes",
  'cli/sync/file-cache.ts': 'a cache that this command wrote; a damaged one counts as empty',
  'cli/wallet-lines.ts': 'facts that an adapter wrote, parsed under a catch',
  'cli/commands/index-transfer.ts': 'only whether it is JSON; the agent reads it',
  'api/client/attempt.ts': 'answers of the agent that the caller chose',
  'api/client/error.ts': 'answers of the agent that the caller chose',
  'api/client/client.ts': 'answers of the agent that the caller chose',
  'cli/commands/shared-index.ts': 'only whether it is JSON; the agent reads it',
  'cluster/consensus/follower.ts': 'configurations and openings, each by its decoder',
  'cluster/consensus/challenge.ts': 'openings of terms, looked at when the entry came (follow.ts)',
  'content/ipld/file-nodes.ts': 'none: it only encodes dag-pb',
  'content/ipld/malformed/mended-dag.ts': 'nodes of a pin, which the agent has decoded before',
  'content/ipld/dag-edges.ts': 'a verified block that linksOf has decoded before',
  'content/ipld/objects/stored-object.ts': 'a CID that decodeEntryNode has found in a link',
  'content/ipld/hash-only.ts': 'blocks that it has encoded itself',
  'content/ipld/attributes.ts': 'blocks that an import has just encoded',
  'content/ipld/dag-walk.ts': 'CIDs that it has encoded itself',
  'content/stores/block-links.ts': 'JSON that its own query has made',
  'content/stores/link-spans.ts': 'JSON that its own query has made',
  'content/stores/whole-nodes.ts': 'JSON that its own query has made',
  'content/stores/embedded/row-salvage.ts': 'rows that this node wrote; a damaged one is skipped',
  'content/thread/embedded-engine.ts': 'listings from a thread of this process',
  'content/ipld/scoped-car.ts': 'CIDs that it has encoded itself',
  'content/ipld/folder-entries.ts': 'CIDs that the exporter has decoded',
  'content/stores/kubo/pin-keeper.ts': 'a verified block that linksOf has decoded before',
  'content/copies/kubo/pin-audit.ts': "CIDs of the local kubo's pins; an error only ends the audit",
  'content/stores/kubo/kubo-api.ts': "CIDs of the local kubo's pins; an error only ends a repair",
  'content/stores/kubo/repo-files.ts': "the local kubo's own files, parsed under a catch",
  'content/stores/kubo/kubo-holds.ts':
    "CIDs of the local kubo's pins; an error only ends a collection",
  'daemons/kubo/wake-waiters.ts': 'CIDs that the local kubo waits for; an error only ends a round',
  'daemons/kubo/agent-pins.ts': "CIDs of kubo's pins, decoded under a catch",
  'content/transfer/sources/member-kubos.ts':
    "a member's CID of at most 256 bytes, decoded under a catch",
  'content/transfer/network/dht.ts': 'CIDs and IPNS names that the agent has checked',
  'content/transfer/network/dht-position.ts': 'a hash that was computed here',
  'content/transfer/network/routers.ts': "at most 1 MiB of a router's JSON, parsed under a catch",
  'api/http/compat/dashboard/backends.ts': 'facts that an adapter wrote',
  'replication/adoption/hand-over.ts': 'CIDs of this catalog',
  'replication/plan/placement.ts': 'a hash that was computed here',
  'cluster/log/catalog-protocol.ts': 'results of a thread of this process',
  'cluster/log/hard-state.ts': 'a mark with a sum over it, of fixed length',
  'cluster/telemetry/logger.ts': 'a line that its own logger has just made',
};

test('files that read foreign bytes are fuzzed, or say whose bytes they are', () => {
  const found = sources.filter(
    ({ path, text }) => !path.startsWith('base/wire/') && raw.test(text),
  );
  const named = [...Object.keys(fuzzed), ...Object.keys(own)].sort();
  expect(found.map(({ path }) => path).sort()).toEqual(named);
  expect(Object.values(fuzzed).filter((name) => !isFuzzed(name))).toEqual([]);
});

test('the decoders of `wire` are fuzzed', () => {
  const names = sources
    .filter(({ path }) => path.startsWith('base/wire/'))
    .flatMap(({ text }) => [...text.matchAll(/^export (?:function|const) ((?:decode|parse)\w+)/gm)])
    .map(([, name = '']) => name);
  expect(names.length).toBeGreaterThan(15);
  expect(names.filter((name) => !isFuzzed(name))).toEqual([]);
});

test('the schemas of all requests, answers and signed records are fuzzed', () => {
  const call = /\bdecode(?:NodeMessage|Statement)\(\s*[^,()]+,\s*(\w+)/g;
  const names = sources
    .filter(({ path }) => !path.startsWith('base/wire/'))
    .flatMap(({ text }) => [...text.matchAll(call)])
    .map(([, name = '']) => name);
  expect(names.length).toBeGreaterThan(30);
  expect(names.filter((name) => !(name in fromPeers))).toEqual([]);
});
