/** The wrapper pin names its root, so that an audit needs no other record of it. */
import { decode } from '@ipld/dag-cbor';
import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { rootOfKuboPin, wrapperOf } from '#daemons/kubo/agent-pins.ts';

test.each([
  'bafybeifvld4ww43intijyu52jc5hrcjrtgqtasmkfw5shliegtyn357cba',
  'bafkqablimvwgy3y', // inline, and short enough for CBOR's one-byte length
  'bafyqaana', // inline dag-cbor that is no wrapper
])('the wrapper of %s is a dag-cbor link to it', (text) => {
  const root = CID.parse(text);
  const wrapper = wrapperOf(root);
  expect(String(decode(wrapper.multihash.digest))).toBe(text);
  expect(String(rootOfKuboPin(wrapper))).toBe(text);
  expect(String(rootOfKuboPin(root))).toBe(text);
});
