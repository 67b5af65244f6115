/** Decoders of what other machines send. */

import { DatabaseSync } from 'node:sqlite';
import { crc32 } from 'node:zlib';
import { CID } from 'multiformats/cid';
import { create as digestOf } from 'multiformats/hashes/digest';
import { z } from 'zod';
import { Daemon, DaemonList, DaemonLogs } from '#base/wire/answers/daemons.ts';
import { decodeEnvelope, decodeResult } from '#base/wire/cluster/command.ts';
import { decodeChange, decodeConfiguration } from '#base/wire/cluster/configuration.ts';
import { decodeMessage } from '#base/wire/cluster/consensus-message.ts';
import {
  decodeDifference,
  decodeExchange,
  decodeGossip,
  decodeSignedRecord,
  decodeSummary,
} from '#base/wire/cluster/gossip.ts';
import { readIndexWrites } from '#base/wire/cluster/index-write.ts';
import {
  decodeClashNotice,
  decodeInstanceQuestion,
  decodeInstanceStatement,
} from '#base/wire/cluster/instance.ts';
import {
  decodeMdns,
  encodeMdns,
  type MdnsMessage,
  mdnsSaltBytes,
} from '#base/wire/cluster/mdns.ts';
import * as nodeMessages from '#base/wire/cluster/node-message.ts';
import { removalAnswerSchema, removalSchema } from '#base/wire/cluster/removal-message.ts';
import { fromCbor } from '#base/wire/encoding/decode-checked.ts';
import { createFrameDecoder, decodeCall } from '#base/wire/encoding/frame.ts';
import {
  endUploadSchema,
  patchedSchema,
  preparedSchema,
  standInsAnswerSchema,
  standInsWantedSchema,
  takenSchema,
  takeSchema,
  turnGrantedSchema,
  turnWantedSchema,
} from '#base/wire/files/edit-protocol.ts';
import { alertRelayAnswerSchema, alertRelaySchema } from '#base/wire/fleet/alert-message.ts';
import { chainExportSchema, chainServesSchema } from '#base/wire/fleet/chain-report.ts';
import { daemonRequestSchema } from '#base/wire/fleet/daemon-message.ts';
import * as federationMessages from '#base/wire/fleet/federation-message.ts';
import { decodeMemberAnswer, memberQuestionSchema } from '#base/wire/fleet/member-question.ts';
import * as operationMessages from '#base/wire/fleet/operation-message.ts';
import {
  blocksAtSchema,
  blocksWantedSchema,
  snapshotNameSchema,
  snapshotOfferSchema,
} from '#base/wire/fleet/snapshot-message.ts';
import { leftoversSchema } from '#base/wire/replication/adoption-rows.ts';
import { relayAnswerSchema, relaySchema } from '#base/wire/replication/relay-message.ts';
import { upkeepRequestSchema } from '#base/wire/replication/upkeep-message.ts';
import { indexerAnswerSchema } from '#base/wire/search/indexer-message.ts';
import * as searchMessages from '#base/wire/search/search-message.ts';
import {
  possessionSchema,
  retirementSchema,
  revocationSchema,
  successionSchema,
} from '#base/wire/trust/authority-statement.ts';
import { decodeClaims, decodeStatement, grantSchema } from '#base/wire/trust/certificate.ts';
import * as enrolments from '#base/wire/trust/enrolment.ts';
import { decodeJoinToken, tokenPrefix } from '#base/wire/trust/join-token.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { decodeSnapshotHeader } from '#cluster/replica/snapshot-transfer.ts';
import { createFollower } from '#cluster/trust/succession.ts';
import { readCar } from '#content/ipld/car-file.ts';
import { dagPbCode } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { mendSizes } from '#content/ipld/malformed/malformed-sizes.ts';
import { usualShardLinks } from '#content/ipld/usual-links.ts';
import { decodeAnswers } from '#content/transfer/network/bitswap-messages.ts';
import { decodeDhtAnswer } from '#content/transfer/network/dht-messages.ts';
import { createSnapshotDonor } from '#content/transfer/snapshot-stream.ts';
import * as contentFrames from '#content/transfer/tls/frames.ts';
import { rowsInPackText } from '#search/packs/format.ts';
import type { Decoders } from './decoder.ts';

const { decodeNodeMessage } = nodeMessages;

/** Every schema of a request or answer between nodes, by its name. */
const schemas = Object.entries<unknown>({
  ...nodeMessages,
  ...enrolments,
  indexerAnswerSchema,
  ...federationMessages,
  ...operationMessages,
  ...searchMessages,
  removalSchema,
  removalAnswerSchema,
  upkeepRequestSchema,
  alertRelaySchema,
  alertRelayAnswerSchema,
  leftoversSchema,
  daemonRequestSchema,
  memberQuestionSchema,
  chainServesSchema,
  chainExportSchema,
  snapshotOfferSchema,
  snapshotNameSchema,
  blocksWantedSchema,
  blocksAtSchema,
  takeSchema,
  takenSchema,
  patchedSchema,
  preparedSchema,
  endUploadSchema,
  standInsAnswerSchema,
  standInsWantedSchema,
  turnWantedSchema,
  turnGrantedSchema,
  relaySchema,
  relayAnswerSchema,
  daemonListSchema: DaemonList,
  daemonLogsSchema: DaemonLogs,
  daemonViewSchema: Daemon,
}).filter((entry): entry is [string, z.ZodType] => entry[1] instanceof z.ZodType);

const statements = {
  grantSchema,
  possessionSchema,
  retirementSchema,
  revocationSchema,
  successionSchema,
};

function decodeContentFrames(bytes: Uint8Array): unknown[] {
  const { createFrameReader, decodeEntries, decodeEntry, decodeNumbered, frameTypes } =
    contentFrames;
  return createFrameReader()
    .push(Buffer.from(bytes))
    .map(({ type, body }) => {
      if (type === frameTypes.block) return decodeEntry(body);
      if (type === frameTypes.push) return decodeEntry(decodeNumbered(body).rest);
      if (type === frameTypes.call) return contentFrames.decodeHubCall(body);
      if (type === frameTypes.meet) return contentFrames.decodePeer(body);
      return type < frameTypes.block ? [...decodeEntries(body)] : decodeNumbered(body);
    });
}

/** Pieces as small as the first byte says, each in memory of its own, as they come from a socket. */
function decodeFrames(bytes: Uint8Array): Uint8Array[] {
  const decoder = createFrameDecoder();
  const step = 1 + (bytes[0] ?? 0);
  const frames: Uint8Array[] = [];
  for (let at = 1; at < bytes.length; at += step)
    frames.push(...decoder.push(bytes.slice(at, at + step)));
  return frames;
}

/** The inside of a token; whoever makes one up can make its checksum fit. */
function decodeTokenBody(body: Uint8Array): unknown {
  const crc = Buffer.alloc(4);
  crc.writeUInt32BE(crc32(body));
  return decodeJoinToken(tokenPrefix + Buffer.concat([body, crc]).toString('base64url'));
}

const networkKey = '0'.repeat(64);

/** The inside of a packet; whoever has the network key may seal what it likes. */
function decodeMdnsText(text: Uint8Array): unknown {
  if (text.length > 4096) return null; // it would fit into no packet
  const word = fromCbor('mDNS', text) as MdnsMessage;
  const packet = encodeMdns(word, networkKey, new Uint8Array(mdnsSaltBytes));
  return decodeMdns(Buffer.from(packet), [networkKey]);
}

const block = CID.createV1(dagPbCode, digestOf(0x12, new Uint8Array(32)));

export const fromPeers: Decoders = {
  decodeMessage,
  decodeConfiguration,
  decodeChange,
  decodeEnvelope,
  decodeResult,
  decodeCall,
  decodeFrames,
  decodeContentFrames,
  decodeAnswers,
  decodeDhtAnswer,
  decodeMemberAnswer: (bytes) => decodeMemberAnswer('events', bytes),
  decodeSnapshotHeader,
  decodeTokenBody,
  readIndexWrites,
  readPackText: (bytes) => rowsInPackText(Buffer.from(bytes).toString()),
  decodeSignedRecord,
  decodeSummary,
  decodeDifference,
  decodeExchange,
  decodeInstanceQuestion,
  decodeInstanceStatement,
  decodeClashNotice,
  decodeClaims,
  memberGossipSchema: (bytes) => decodeGossip('members', bytes),
  healthGossipSchema: (bytes) => decodeGossip('health', bytes),
  ...Object.fromEntries(
    schemas.map(([name, schema]) => [
      name,
      (bytes: Uint8Array) => decodeNodeMessage(name, schema, bytes),
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(statements).map(([name, schema]) => [
      name,
      (bytes: Uint8Array) => decodeStatement<unknown>(name, schema, bytes),
    ]),
  ),
  decodeMdnsText,
  linksOf: (bytes) => linksOf(block, bytes),
  mendSizes: (bytes) => mendSizes(block, bytes, async () => bytes),
  usualShardLinks,
  decodeMdns: (bytes) => decodeMdns(Buffer.from(bytes), [networkKey]),
};

const clusterId = 'c'.repeat(32);
const authority = 'n'.repeat(43);

/** They ask a database or a cipher. */
export const slowFromPeers = (): Decoders => {
  const catalog = openCatalog(new DatabaseSync(':memory:'));
  return {
    restoreCatalog: (bytes) => catalog.restore([bytes]),
    followStatement: async (bytes) => {
      const statement = Buffer.from(bytes).toString('utf8');
      const kind = 'revocation';
      await createFollower(clusterId, authority).follow([{ kind, statement, atIndex: 1 }]);
    },
    // Without the token, nothing else would be read. Offset 0 would start the export.
    answerSnapshotRequest: async (bytes) => {
      const donor = createSnapshotDonor(() => 1);
      const token = Buffer.from(
        donor.offer({ lotus: { url: '', authorization: null, tls: null } }, 'member'),
        'hex',
      );
      await donor.answer(
        Buffer.concat([Buffer.of(0x80), token, bytes, Buffer.of(1)]),
        new AbortController().signal,
      );
      donor.close();
    },
    readCar: (bytes) =>
      readCar(
        (async function* () {
          yield bytes;
        })(),
        async () => undefined,
      ),
  };
};
