/** Our payloads against those of `age-encryption`, at the edges of a chunk. */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { Decrypter, Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, test } from 'vitest';
import {
  chunkBytes,
  decrypted,
  encrypted,
  passphraseRecipient,
  sealedChunkBytes,
  typedForm,
} from '#base/system/age.ts';
import { bytesOf } from '../../../conformance/content.ts';

const identity = await generateX25519Identity();
const recipient = await identityToRecipient(identity);
const opened = (file: Uint8Array): Promise<Buffer> =>
  buffer(decrypted(identity, Readable.from([file.subarray(0, 100), file.subarray(100)]), 'f'));

test.each([0, 1, chunkBytes - 1, chunkBytes, chunkBytes + 1, 3 * chunkBytes])(
  '%i bytes',
  async (length) => {
    const plain = Buffer.from(bytesOf(length, length));
    const decrypter = new Decrypter();
    decrypter.addIdentity(identity);
    for (const parts of [[plain], [plain.subarray(0, 7), plain.subarray(7)]])
      expect(plain.equals(await decrypter.decrypt(await buffer(encrypted(recipient, parts))))).toBe(
        true,
      );
    const encrypter = new Encrypter();
    encrypter.addRecipient(recipient);
    expect(plain.equals(await opened(await encrypter.encrypt(plain)))).toBe(true);
  },
);

test('a file that is cut off is damaged, also between two chunks', async () => {
  const file = await buffer(encrypted(recipient, [bytesOf(1, 2 * chunkBytes)]));
  for (const end of [0, 150, -2 * sealedChunkBytes, -sealedChunkBytes, -1])
    await expect(opened(file.subarray(0, end))).rejects.toMatchObject({ code: 'damaged' });
});

test('a passphrase is one that age can read from a terminal', async () => {
  const decrypter = new Decrypter();
  decrypter.addPassphrase('grüner Tee');
  const file = await buffer(encrypted(passphraseRecipient('grüner Tee', 2), [Buffer.from('key')]));
  expect(await decrypter.decrypt(file, 'text')).toBe('key');
  const given = [Buffer.from('grüner Tee'), Buffer.from('a\nb'), Buffer.from([0xff, 1])];
  expect(given.map(typedForm)).toEqual(['grüner Tee', '610a62', 'ff01']);
});
