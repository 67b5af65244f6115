/** The newest record of an accuser is all that it says, and a newer word of the accused voids it. */
import { expect, test } from 'vitest';
import { accusationsMax, createAccusations } from '#cluster/health/rules/accusations.ts';

const of = (peer: string, beat: number, incarnation = 1) => ({ peer, incarnation, beat });

test("an accusation counts if it is in the accuser's newest record and is not outdated", () => {
  const accusations = createAccusations();
  const accusers = (peer: string, beat: number) => accusations.of(peer, of(peer, beat)).sort();
  accusations.replace('a', [of('x', 5), of('y', 2)]);
  accusations.replace('b', [of('x', 4), of('x', 7), of('x', 6)]);
  expect(accusers('x', 5)).toEqual(['a', 'b']);
  expect(accusers('x', 6)).toEqual(['b']);
  expect(accusers('x', 8)).toEqual([]);
  expect(accusers('y', 2)).toEqual(['a']);
  accusations.replace('a', [of('x', 9)]);
  expect([accusers('x', 8), accusers('y', 2)]).toEqual([['a'], []]);
  accusations.replace('a', []);
  accusations.forget('b');
  accusations.forget('stranger');
  expect(accusers('x', 0)).toEqual([]);
});

test('the accusations of one accuser are bounded', () => {
  const accusations = createAccusations();
  const many = Array.from({ length: accusationsMax + 1 }, (_, i) => of(`x${i}`, 1));
  accusations.replace('a', many);
  const heard = many.filter((one) => accusations.of(one.peer, one).length > 0);
  expect(heard).toHaveLength(accusationsMax);
});
