import { expect, test } from 'vitest';
import { keyHashOf } from '../../src/requests/validation.ts';

test('the hash of a keyed lock stays the same, because the log and all nodes identify the lock by it', () => {
  const key = '0123456789abcdef0123456789abcdef';
  expect(keyHashOf(['doc:7'], key)).toBe('Dw_lDAkTc1rEYAb35op9fw');
  expect(keyHashOf(['é', 'b'], key)).toBe('ljvf-c2pb6VJcg9s2IDuiw');
});
