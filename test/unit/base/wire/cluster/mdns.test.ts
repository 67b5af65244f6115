/** Packets of multicast DNS: read by whoever has the network key, and by nobody else. */
import { expect, test } from 'vitest';
import { decodeMdns, encodeMdns, mdnsSaltBytes } from '#base/wire/cluster/mdns.ts';

const key = 'a1'.repeat(32);
const other = 'b2'.repeat(32);
const salt = (byte: number): Buffer => Buffer.alloc(mdnsSaltBytes, byte);
const word = {
  from: '12D3KooWEkgRTTXGsmFLBembMHxVPDcidJyqFcrqbm9iBE1xhdXq',
  asks: true,
  addresses: Array.from({ length: 16 }, (_, i) => `/ip4/10.0.0.${i}/tcp/4101`),
};
const packet = (by = key, byte = 1): Buffer => Buffer.from(encodeMdns(word, by, salt(byte)));

test('a packet under any of the accepted keys is read', () => {
  expect(decodeMdns(packet(), [key])).toEqual(word);
  expect(decodeMdns(packet(other), [key, other])).toEqual(word);
  expect(decodeMdns(packet(other), [key])).toBeNull();
});

test('it is a DNS answer with one TXT record, and tells strangers nothing', () => {
  const bytes = packet();
  // Question, answer, authority and additional records.
  expect([4, 6, 8, 10].map((at) => bytes.readUInt16BE(at))).toEqual([0, 1, 0, 0]);
  const type = bytes.indexOf('\x05local\0', 'latin1') + 7;
  expect(bytes.readUInt16BE(type)).toBe(16);
  expect(bytes.readUInt16BE(type + 8)).toBe(bytes.length - type - 10);
  for (const secret of [word.from, 'ip4', '4101', Buffer.from(key, 'hex'), key])
    expect(bytes.includes(secret)).toBe(false);
});

test('the same message is sealed anew each time, under the same name', () => {
  const [first, second] = [packet(key, 1), packet(key, 2)];
  const differsAt = first.findIndex((byte, i) => byte !== second[i]);
  expect(first.subarray(0, differsAt).includes('local')).toBe(true);
  expect(first.subarray(differsAt + mdnsSaltBytes).equals(second.subarray(differsAt + 16))).toBe(
    false,
  );
});

test('a packet with any byte changed, or cut anywhere, says nothing', () => {
  const whole = packet();
  const read: string[] = [];
  for (let at = 0; at < whole.length; at++) {
    const changed = Buffer.from(whole);
    changed[at] = (whole[at] ?? 0) ^ 1;
    if (decodeMdns(changed, [key]) !== null) read.push(`changed at ${at}`);
    if (decodeMdns(whole.subarray(0, at), [key]) !== null) read.push(`cut at ${at}`);
  }
  // The length of the text, which is for other programs.
  const length = whole.indexOf('\x05local\0', 'latin1') + 15;
  expect(read).toEqual([`changed at ${length}`, `changed at ${length + 1}`]);
});
