/** A parsed signature of any version, which the authenticator verifies with the key's secret. */
import { S3Error } from '#files/buckets/error.ts';

export const unsignedPayload = 'UNSIGNED-PAYLOAD';

/** Returns whether a signature is that of a text, whose first line names its kind. */
export type SignatureCheck = (signature: string, kind: string, lines: readonly string[]) => boolean;

/** How the body of a request is signed. */
export interface BodySigning {
  /** The SHA-256 of the body in hex, or the name of another form of payload. */
  readonly payloadHash: string;
  /** The signature that those of its chunks begin with. */
  readonly seed: string;
  readonly isSigned: SignatureCheck;
}

export const unsignedBody: BodySigning = {
  payloadHash: unsignedPayload,
  seed: '',
  isSigned: () => false,
};

export interface UnverifiedSignature {
  readonly accessKeyId: string;
  /** Throws unless this secret has made the signature. */
  verify(secret: string): BodySigning;
}

export const wrongSignature = (advice: string): S3Error =>
  new S3Error(
    'SignatureDoesNotMatch',
    `the signature does not match; check the secret key, and that ${advice}`,
  );
