/** The template of a genesis with one miner, which has one made-up sector and all the power. */
import { hash } from 'node:crypto';
import { blake2b } from '@noble/hashes/blake2.js';
import { base32 } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';

const secret = Buffer.alloc(32, 7);
/** As daemon-builds/lotus/no-proofs derives it. */
const publicKey = hash('sha384', secret, 'buffer');
const checksum = blake2b(Buffer.concat([Buffer.of(3), publicKey]), { dkLen: 4 });

export const miner = 't01000';
export const minerAsCbor = Buffer.from('4300e807', 'hex');
export const worker = `t3${base32.baseEncode(Buffer.concat([publicKey, checksum]))}`;
export const workerKey = { Type: 'bls', PrivateKey: secret.toString('base64') };

const sectorBytes = 32 * 2 ** 30;
const stackedDrg32GiB = 8;

/** The root of the Merkle tree over that many zeros. */
function zeroCommitment(bytes: number): Buffer {
  if (bytes === 32) return Buffer.alloc(32);
  const half = zeroCommitment(bytes / 2);
  const root = hash('sha256', Buffer.concat([half, half]), 'buffer');
  root.writeUInt8(root.readUInt8(31) & 0x3f, 31);
  return root;
}

const unsealed = CID.createV1(0xf101, createDigest(0x1012, zeroCommitment(sectorBytes)));
const sealed = CID.createV1(0xf102, createDigest(0xb401, zeroCommitment(sectorBytes)));

const sector = {
  CommR: sealed,
  CommD: unsealed,
  SectorID: 1,
  ProofType: stackedDrg32GiB,
  DealClientKey: workerKey,
  Deal: {
    PieceCID: unsealed,
    PieceSize: sectorBytes,
    Client: worker,
    Provider: miner,
    Label: 'zeros',
    StartEpoch: 1,
    EndEpoch: 10_000,
    StoragePricePerEpoch: '0',
    ProviderCollateral: '0',
    ClientCollateral: '0',
  },
};

const multisig = { Type: 'multisig', Balance: '0', Meta: { Signers: [worker], Threshold: 1 } };

export const genesisTemplate = (name: string, timestampS: number): object => ({
  NetworkVersion: 15,
  NetworkName: name,
  Timestamp: timestampS,
  Accounts: [{ Type: 'account', Balance: `${10n ** 26n}`, Meta: { Owner: worker } }],
  Miners: [
    {
      ID: miner,
      Owner: worker,
      Worker: worker,
      PeerId: '12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf',
      MarketBalance: '0',
      PowerBalance: '0',
      SectorSize: sectorBytes,
      Sectors: [sector],
    },
  ],
  VerifregRootKey: multisig,
  RemainderAccount: multisig,
});
