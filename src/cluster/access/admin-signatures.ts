/**
 * The CA's signature on admin tokens. Every voter can write a token's row, and an admin token can
 * make a master admit another master. Without the signature a stolen worker could become one.
 */
import { LRUCache } from 'lru-cache';
import { AgentError } from '#base/error.ts';
import type { ApiTokenRow } from '#base/wire/trust/api-token.ts';
import type { TrustAnchors } from '../trust/trust-anchors.ts';

/** Bounds the memory for rows that a voter made up. */
const rememberedMax = 2000;

type Claims = Pick<ApiTokenRow, 'sha256' | 'expiresAtMs'>;

export interface AdminSignatures {
  /** Only a master can. */
  sign(row: Claims): Promise<string>;
  /** Which CA key signed the row; null if none that is still accepted. */
  signerOf(row: ApiTokenRow): Promise<'current' | 'former' | null>;
}

export interface AdminSignatureDeps {
  readonly sign: (claims: object) => Promise<string>;
  readonly keys: () => Pick<TrustAnchors, 'verifier' | 'refusal' | 'signer'>;
}

const claimsOf = ({ sha256, expiresAtMs }: Claims): Claims => ({ sha256, expiresAtMs });

export function createAdminSignatures(deps: AdminSignatureDeps): AdminSignatures {
  const verified = new LRUCache<string, { by: string; payload: Uint8Array }>({
    max: rememberedMax,
  });
  return {
    sign: (row) => deps.sign(claimsOf(row)),
    async signerOf({ signature = '', ...row }) {
      const keys = deps.keys();
      try {
        const found =
          verified.get(signature) ?? (await keys.verifier().verify('api-token', signature));
        verified.set(signature, found);
        const isForRow = JSON.stringify(claimsOf(row)) === Buffer.from(found.payload).toString();
        if (!isForRow || keys.refusal(found.by) !== null) return null;
        return found.by === keys.signer() ? 'current' : 'former';
      } catch (thrown) {
        if (thrown instanceof AgentError && thrown.code === 'certificate-invalid') return null;
        throw thrown;
      }
    },
  };
}
