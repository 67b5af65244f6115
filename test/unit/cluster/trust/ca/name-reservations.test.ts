import { expect, test } from 'vitest';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import { createNameReservations } from '#cluster/trust/ca/name-reservations.ts';

test('the second of two machines with one name is refused before its token is used', () => {
  let monoMs = 0;
  const departed: { peerId: string }[] = [];
  const names = createNameReservations({
    directory: {
      byName: (name: string) => (name === 'm1' ? { peerId: 'p1' } : null),
      configuration: () => ({ departed }),
    } as unknown as Directory,
    clock: { now: () => ({ monoMs, skippedMs: 0 }), wallMs: () => 0 },
  });
  const refusal = (name: string, peer: string | null): string => {
    try {
      names.refuseTaken(name, peer);
      return '';
    } catch (thrown) {
      return (thrown as Error).message;
    }
  };
  expect([refusal('m1', 'p2'), refusal('m1', 'p1')]).toEqual([expect.stringMatching(/p1; ch/), '']);
  expect(refusal('debian', 'p2')).toBe('');
  names.promise('debian', 'p2');
  expect([refusal('debian', 'p2'), refusal('debian', 'p3')]).toEqual([
    '',
    expect.stringContaining('another machine that is joining now (key p2)'),
  ]);
  departed.push({ peerId: 'p2' });
  expect(refusal('debian', 'p3')).toBe('');
  departed.pop();
  monoMs = 60_001;
  expect(refusal('debian', 'p3')).toBe('');
});
