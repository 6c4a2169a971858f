import { describe, expect, test } from 'vitest';
import { NameMap } from '../../../src/lock-table/state/name-map.ts';

/** Enough names for the single map to be split into many. */
const MANY = 10_000;
const entry = (number: number): { readonly name: string } => ({ name: `name/${number}` });

describe('NameMap', () => {
  test('NameMap finds, counts and deletes lock names before and after it is split into shards', {
    tags: 'thorough',
  }, () => {
    const names = new NameMap<{ readonly name: string }>();
    const entries = Array.from({ length: MANY }, (_, number) => entry(number));
    for (const [position, added] of entries.entries()) {
      names.add(added);
      expect(names.size).toBe(position + 1);
      expect(names.get('name/0')).toBe(entries[0]);
    }
    const visited: string[] = [];
    for (const map of names.maps()) visited.push(...map.keys());
    expect(visited.sort()).toEqual(entries.map(({ name }) => name).sort());
    for (const { name } of entries) names.delete(name);
    names.delete('name/0');
    expect(names.size).toBe(0);
    expect([...names.values()]).toEqual([]);
  });

  test('iterating over a NameMap visits every name that is present throughout, despite concurrent additions and deletions', () => {
    const names = new NameMap<{ readonly name: string }>();
    for (let number = 0; number < 100; number++) names.add(entry(number));
    const visited = new Set<string>();
    let next = 100;
    for (const { name } of names.values()) {
      visited.add(name);
      // These additions soon cause the map to be split.
      for (let count = 0; next < MANY && count < 200; count++) names.add(entry(next++));
      names.delete('name/99');
    }
    for (let number = 0; number < 99; number++) expect(visited).toContain(`name/${number}`);
  });
});
