import { expect, test } from 'vitest';
import { Emitter } from '../../src/session/events.ts';

test('an event listener that was added twice is called once per event, until it has been removed twice', () => {
  const heard: number[] = [];
  const emitter = new Emitter(
    () => undefined,
    () => (action) => action(),
  );
  const listener = ({ session }: { readonly session: number }): void => void heard.push(session);
  const [removeOne, removeOther] = [emitter.on('opened', listener), emitter.on('opened', listener)];
  emitter.emit('opened', { session: 1 });
  removeOne();
  removeOne();
  emitter.emit('opened', { session: 2 });
  removeOther();
  emitter.emit('opened', { session: 3 });
  const removeAgain = emitter.on('opened', listener);
  removeOther();
  emitter.emit('opened', { session: 4 });
  removeAgain();
  expect(heard).toEqual([1, 2, 4]);
});
