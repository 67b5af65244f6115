import { expect, test } from 'vitest';
import { asAgentError } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Hello } from '#base/wire/cluster/node-message.ts';
import type { MemberFile } from '#cluster/datadir/data-folder.ts';
import { createStrays } from '#cluster/membership/strays.ts';

const [here, there, past] = ['1', '2', '3'].map((digit) => digit.repeat(32)) as [
  string,
  string,
  string,
];

function strayed(epochNumber: number, epoch: string) {
  const told: string[] = [];
  const own = { state: 'member', name: 'worker-1', epoch: here, epochNumber, pastEpochs: [past] };
  const strays = createStrays(
    { path: '/data', node: () => own as unknown as MemberFile },
    (_, error) => told.push(asAgentError(error).message),
  );
  const hello = { epoch, epochNumber: 4, parentEpoch: null } as unknown as Hello;
  strays.note(hello, { peerId: 'a', name: 'master-1' } as Certificate, 0);
  expect(strays.list(1)).toMatchObject([{ name: 'master-1', epochId: epoch, epoch: 4 }]);
  expect(strays.list(200_000)).toEqual([]);
  return told;
}

test("a node in an abandoned epoch is told the others' epoch, and the command to rejoin", () => {
  expect(strayed(0, there)).toEqual([
    expect.stringMatching(
      `master-1 is in epoch ${there}.*rejoin --accept-epoch ${there} --data /data`,
    ),
  ]);
});

test('no node is advised to rejoin a past epoch, or to leave one that is established', () => {
  expect(strayed(0, past)).toEqual([]);
  expect(strayed(2, there)).toEqual([]);
});

test('one that is back in the epoch of this node is listed no longer, the others are', () => {
  const own = { state: 'member', epoch: here, epochNumber: 2, pastEpochs: [] };
  const folder = { path: '/data', node: () => own as unknown as MemberFile };
  const strays = createStrays(folder, () => undefined);
  const hello = { epoch: there, epochNumber: 1, parentEpoch: null } as unknown as Hello;
  for (const name of ['a', 'b']) strays.note(hello, { peerId: name, name } as Certificate, 0);
  strays.returned('a');
  expect(strays.list(1)).toMatchObject([{ name: 'b' }]);
});
