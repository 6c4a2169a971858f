import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { encodeCommand } from '../../../src/lock-table/commands/command.ts';
import { MODE, OP } from '../../../src/lock-table/commands/definitions.ts';
import { LockTable } from '../../../src/lock-table/lock-table.ts';
import { LockRequest } from '../../../src/lock-table/state/lock-request.ts';
import { NameRecord } from '../../../src/lock-table/state/name-record.ts';
import { RequestMap } from '../../../src/lock-table/state/request-map.ts';
import { NOBODY } from '../../../src/lock-table/state/session.ts';
import { SILENT_SINK } from '../../../src/lock-table/state/state.ts';

function request(handle: number): LockRequest {
  return new LockRequest(NOBODY, handle, new NameRecord(`${handle}`), 0, 0, 0, undefined, 0);
}

const operation = fc.record({
  do: fc.constantFrom('add', 'add', 'add', 'delete', 'look'),
  handle: fc.integer({ min: 1, max: 60 }),
});

/** Handles per page. Undefined selects the production value, with which all these requests fit in one page. */
const pageHandles = fc.constantFrom(4, undefined);

describe('the requests of a session', () => {
  test('a session’s request map matches a plain Map and lists requests in ascending order, with any number of pages', async () => {
    await fc.assert(
      fc.property(pageHandles, fc.array(operation, { maxLength: 120 }), (handles, operations) => {
        const requests = new RequestMap({ bytes: 0, answerBytes: 0, rateBytes: 0, reservedRecords: 0 }, handles);
        const expected = new Map<number, LockRequest>();
        for (const { do: what, handle } of operations) {
          if (what === 'add' && !expected.has(handle)) {
            const added = request(handle);
            requests.add(added);
            expected.set(handle, added);
          } else if (what === 'delete') {
            requests.delete(expected.get(handle) ?? request(handle));
            expected.delete(handle);
          }
          expect(requests.size).toBe(expected.size);
          expect(requests.get(handle)).toBe(expected.get(handle));
          if (what !== 'look') continue;
          const inOrder = [...expected.values()].sort((a, b) => a.handle - b.handle);
          expect([...requests.after(handle)]).toEqual(inOrder.filter((one) => one.handle > handle));
          expect(new Set(requests.values())).toEqual(new Set(inOrder));
        }
      }),
    );
  });

  test('iterating over a session’s requests visits all that are present throughout, despite concurrent additions and deletions', async () => {
    await fc.assert(
      fc.property(pageHandles, fc.nat(30), fc.array(operation, { maxLength: 60 }), (handles, count, operations) => {
        const requests = new RequestMap({ bytes: 0, answerBytes: 0, rateBytes: 0, reservedRecords: 0 }, handles);
        for (let handle = 1; handle <= count; handle++) requests.add(request(handle * 2));
        const stayed = new Set(requests.values());
        const visited = new Set<LockRequest>();
        const steps = [...operations];
        for (const one of requests.values()) {
          visited.add(one);
          const step = steps.shift();
          if (step === undefined) continue;
          const found = requests.get(step.handle);
          if (step.do === 'look') Array.from(requests.after(step.handle));
          else if (step.do === 'add' && found === undefined) requests.add(request(step.handle));
          else if (step.do === 'delete' && found !== undefined) {
            requests.delete(found);
            stayed.delete(found);
          }
        }
        expect([...stayed].filter((one) => !visited.has(one))).toEqual([]);
      }),
    );
  });

  test('a new leader’s scan for deadlines skips sessions that hold only locks without a lease or maxHold', () => {
    const table = new LockTable();
    let index = 0;
    const apply = (command: Parameters<typeof encodeCommand>[0]): void =>
      table.applyEntry(encodeCommand(command), ++index, 1, SILENT_SINK);
    const deadlines = (): string[] => {
      const found: string[] = [];
      const steps = table.deadlines((kind, session, handle) => found.push(`${kind} ${session}:${handle}`));
      while (steps.next().done !== true);
      return found;
    };
    for (const nonce of ['a', 'b', 'c', 'd']) apply([OP.open, nonce, 15_000, 0, 0, []]);
    for (let seq = 1; seq <= 100; seq++) apply([OP.acquire, 1, 1, seq, seq - 1, `x${seq}`, 0]);
    const look = vi.spyOn(RequestMap.prototype, 'values');
    expect(deadlines()).toEqual([]);
    expect(look).not.toHaveBeenCalled();
    apply([OP.acquire, 2, 1, 1, 0, 'x1', 1000]);
    apply([OP.acquire, 3, 1, 1, 0, 'leased', 0, 5000, [MODE.exclusive, 0, 0, 0, 0, [], [], [], 0, '']]);
    apply([OP.acquire, 4, 1, 1, 0, 'capped', 0, 0, [MODE.exclusive, 0, 7000, 0, 0, [], [], [], 0, '']]);
    expect(deadlines().sort()).toEqual(['lease 3:1', 'max-hold 4:1', 'wait 2:1']);
    expect(look).toHaveBeenCalledTimes(3);
    apply([OP.cancel, 2, 1, 2, 1, 1]);
    apply([OP.release, 3, 1, 2, 1, 1]);
    apply([OP.release, 4, 1, 2, 1, 1]);
    expect(deadlines()).toEqual([]);
    expect(look).toHaveBeenCalledTimes(3);
    look.mockRestore();
  });
});
