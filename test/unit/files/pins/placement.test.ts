/** What a request says about a pin's nodes. */
import { describe, expect, test } from 'vitest';
import { placementOf, type RuleRequest } from '#files/pins/placement.ts';
import { node } from '../../replication/plan/cluster.ts';

describe('a request', () => {
  const members = [
    node('a', { tags: { disk: 'ssd', rack: '1' } }),
    node('b', { tags: { disk: 'ssd', rack: '2' } }),
    node('c', { tags: { disk: 'hdd', rack: '1' } }),
    node('d'),
    node('w', { role: 'witness' }),
  ];
  const usual = { min: 2, max: 3 };
  const policyFor = (request: RuleRequest, on?: string[]) =>
    placementOf(request, on ? { ...usual, on } : null, { members, usual });

  test.each<[RuleRequest, number | undefined]>([
    [{ on: ['a'], min: 1 }, 1],
    [{ on: ['a', 'b', 'c', 'd'] }, 4],
    [{ on: ['a', 'b'], max: 1 }, 1],
    [{ on: ['d', 'disk=ssd'] }, 3],
    [{ on: ['disk=ssd'] }, undefined],
    [{ everywhere: true }, 100],
  ])('%j gets the maximum %j', (request, max) => {
    expect(policyFor(request).max).toBe(max);
  });

  test.each<[RuleRequest, string]>([
    [{ on: ['e'] }, 'no node is named e; the nodes that hold copies are a, b, c, d'],
    [{ on: ['w'] }, 'w is a witness and holds no copies'],
    [{ on: ['disk=tape'] }, 'the tags are disk=hdd, disk=ssd, rack=1, rack=2'],
    [{ on: ['disk=hdd'] }, 'needs 2 copies, but its rule (disk=hdd) allows only c'],
    [{ on: ['a'] }, 'needs 2 copies, but its rule (a) allows only a'],
    [{ on: ['a'], min: 2 }, 'allow more nodes, or set min to 1'],
    [{ on: ['disk=hdd', 'rack=2'] }, 'no node matches all of disk=hdd, rack=2'],
    [{ everywhere: true, max: 2 }, 'give one of them'],
  ])('%j is refused', (request, text) => {
    expect(() => policyFor(request)).toThrow(text);
  });

  test('is checked against the rule that the pin has, if it raises the minimum', () => {
    expect(() => policyFor({ min: 3 }, ['a', 'b'])).toThrow('allows only a and b');
    expect(policyFor({}, ['left'])).toEqual({});
  });
});
