/** The spellings of an IPNS name, which is the hash of a public key. */
import { base36 } from 'multiformats/bases/base36';
import { base58btc } from 'multiformats/bases/base58';
import { CID } from 'multiformats/cid';
import { decode as decodeMultihash } from 'multiformats/hashes/digest';

const libp2pKeyCode = 0x72;
const identityCode = 0;
const sha256Code = 0x12;
const charactersMax = 128;

/** `k51…` for a name in that form, in base32 or as a peer id; null for any other text. */
export function ipnsIdOf(text: string): string | null {
  if (text.length > charactersMax) return null;
  try {
    const cid = /^(1|Qm)/.test(text)
      ? CID.createV1(libp2pKeyCode, decodeMultihash(base58btc.baseDecode(text)))
      : CID.parse(text);
    const isKey =
      [identityCode, sha256Code].includes(cid.multihash.code) && cid.multihash.size >= 32;
    return cid.code === libp2pKeyCode && isKey ? cid.toString(base36) : null;
  } catch {
    return null;
  }
}
