import { bases } from 'multiformats/basics';
import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { cidOf, cidReferenceOf } from '#content/ipld/cid-reference.ts';

/** Its base64 form contains a slash. */
const cid = 'bafkreiey5jxe6ilpf62lnh77tm5ejbbmhbugzjuf6p2v3remlu73ced34q';

test.each(Object.values(bases).filter(({ name }) => name !== 'identity'))(
  'a CID in $name',
  (base) => {
    const text = base.encode(CID.parse(cid).bytes);
    expect(cidOf(text)).toBe(cid);
    expect(cidReferenceOf(`/ipfs/${text}/a`)).toMatchObject({ cid, names: ['a'] });
  },
);

test.each([
  [` ${cid}\r\n`, []],
  [`ipfs/${cid}/\r`, []],
  [`${cid}/a%20b/c `, ['a%20b', 'c ']],
  [`ipfs://${cid}/a%20b`, ['a b']],
  [`dweb:/ipfs/${cid}`, []],
  [`https://gateway.example/ipfs/${cid}/ipfs/50%?filename=x#y\n`, ['ipfs', '50%']],
  [`https://gateway.ipfs.example/ipfs/${cid}`, []],
  [`http://${cid}.ipfs.localhost:8080/a/`, ['a']],
])('%j names the path %j', (text, names) => {
  expect(cidReferenceOf(text)).toMatchObject({ cid, names });
});

test('anything else is refused as it was typed, and a pin takes no path', () => {
  for (const text of ['', 'ipfs://', '/ipns/example.org', 'https://gateway.example/', 'm/a/b'])
    expect(() => cidOf(text)).toThrow(`cid: got "${text}". It takes a CID`);
  expect(() => cidOf(`${cid}/a`)).toThrow(`without a path; the whole folder is ${cid}`);
});
