/**
 * Recognizes Lua scripts of the form "if the key has my value, delete or expire it", however they are written.
 *
 * Such a script can distinguish only three states of its key: it has the caller's value, has another value, or is
 * missing. So the analysis evaluates the script symbolically once for each state, and records what it writes and
 * returns. A script that depends on anything else is rejected.
 *
 * The key is one element of `KEYS` or `ARGV`. The value and the duration are such elements or literals, and the duration
 * may pass through `tonumber` and be multiplied by a literal. `GET` and `EXISTS` may precede the one write: `DEL`,
 * `UNLINK`, `EXPIRE`, `PEXPIRE`, or a `SET`, `SETEX` or `PSETEX` that keeps the value and sets an expiry. The result is
 * that of the write, a constant, or an array of these.
 */
import { type Block, type Expression, type Literal, type Statement, UnknownScript } from './lua-syntax.ts';

/** An element of `KEYS` or `ARGV`. With a `factor`, it is converted to a number and multiplied. */
export interface Input {
  readonly type: 'input';
  readonly table: 'KEYS' | 'ARGV';
  /** The index into `KEYS` or `ARGV`, starting at 1 as in Lua. */
  readonly index: number;
  readonly factor?: number;
}

/** A reply as Redis clients return it. */
export type Reply = null | number | string | readonly Reply[];

export interface Shape {
  readonly key: Input;
  readonly value: Input | string;
  /** The expiry that the script sets. Undefined if the script deletes the key. */
  readonly expiry: Expiry | undefined;
  readonly replies: Readonly<Record<KeyState, Reply>>;
}

export interface Expiry {
  readonly amount: Input | number | string;
  readonly unitMs: number;
  /**
   * Whether an amount that is not positive deletes the key, as with `EXPIRE`. With `SET`, such an amount is an error.
   */
  readonly mayDelete: boolean;
}

type KeyState = 'mine' | 'other' | 'missing';

/**
 * A symbolic Lua value. `stored` stands for the value of an existing key. `table` is an array or a status reply, which
 * a script may only return.
 */
type Value = Literal | Input | { readonly type: 'stored' } | { readonly type: 'table'; readonly reply: Reply };

const STORED: Value = { type: 'stored' };
const UNIT_MS: Readonly<Record<string, number>> = { EXPIRE: 1000, PEXPIRE: 1, SETEX: 1000, PSETEX: 1, EX: 1000, PX: 1 };

/** Returns what a parsed lock script does. Throws `UnknownScript` if it is not a supported release or extend script. */
export function shapeOf(script: Block): Shape {
  return new Analysis().shapeOf(script);
}

class Analysis {
  #key: Input | undefined;
  #value: Input | string | undefined;
  #expiry: Expiry | undefined;
  /**
   * The arguments that the Lua script multiplies by a number. Only the duration may be multiplied, because Lua would
   * fail on a key or lock value that is not numeric.
   */
  readonly #multiplied: Input[] = [];
  readonly #reached = new Set<Statement>();
  #state: KeyState = 'mine';
  #hasWritten = false;
  /** The local variables of each enclosing block, innermost first. */
  #scopes: Map<string, Value>[] = [];

  shapeOf(script: Block): Shape {
    const replies = {
      missing: this.#replyIf('missing', script),
      other: this.#replyIf('other', script),
      mine: this.#replyIf('mine', script),
    };
    const [key, value, expiry] = [this.#key, this.#value, this.#expiry];
    if (!this.#hasWritten || key === undefined || value === undefined)
      throw new UnknownScript("neither deletes nor expires a key that has the caller's value");
    if (this.#multiplied.some((input) => !isSame(input, expiry?.amount)))
      throw new UnknownScript('computes with an argument that is not the duration');
    if (this.#skipsCall(script)) throw new UnknownScript('has a call that is never reached');
    return { key, value, expiry, replies };
  }

  /**
   * Whether the block has a Redis call that is never reached. Such a script is rejected: the call has no effect in
   * Redis either, but its author expects one.
   */
  #skipsCall(block: Block): boolean {
    return block.some((statement) =>
      statement.type === 'if'
        ? this.#skipsCall(statement.ifTrue) || this.#skipsCall(statement.ifFalse)
        : statement.type === 'evaluate' && !this.#reached.has(statement),
    );
  }

  #replyIf(state: KeyState, script: Block): Reply {
    this.#state = state;
    return replyOf(this.#follow(script) ?? null);
  }

  /** Evaluates a block, and returns the value of the `return` that it reaches, or undefined. */
  #follow(block: Block): Value | undefined {
    const outer = this.#scopes;
    const scope = new Map<string, Value>();
    this.#scopes = [scope, ...outer];
    let returned: Value | undefined;
    for (const statement of block) {
      this.#reached.add(statement);
      if (statement.type === 'if') {
        returned = this.#follow(isTrue(this.#valueOf(statement.condition)) ? statement.ifTrue : statement.ifFalse);
      } else if ('names' in statement) {
        const values = statement.values.map((value) => this.#valueOf(value));
        if (new Set(statement.names).size < statement.names.length) throw new UnknownScript('repeats a variable');
        for (const [place, name] of statement.names.entries())
          (statement.type === 'declare' ? scope : this.#scopeOf(name)).set(name, values[place] ?? null);
      } else {
        const value = this.#valueOf(statement.value);
        if (statement.type === 'return') returned = value;
      }
      if (returned !== undefined) break;
    }
    this.#scopes = outer;
    return returned;
  }

  #scopeOf(name: string): Map<string, Value> {
    const scope = this.#scopes.find((each) => each.has(name));
    if (scope === undefined) throw new UnknownScript(`uses the global variable ${name.slice(0, 40)}`);
    return scope;
  }

  #valueOf(expression: Expression): Value {
    switch (expression.type) {
      case 'literal':
        return expression.value;
      case 'input':
        return expression;
      case 'local':
        return this.#scopeOf(expression.name).get(expression.name) ?? null;
      case 'not':
        return !isTrue(this.#valueOf(expression.operand));
      case 'array': {
        const items = expression.items.map((item) => this.#valueOf(item));
        // Redis ends an array at its first nil.
        return { type: 'table', reply: items.slice(0, [...items, null].indexOf(null)).map(replyOf) };
      }
      case 'call':
        return this.#call(
          expression.name,
          expression.args.map((argument) => this.#valueOf(argument)),
        );
      case 'binary': {
        const { operator } = expression;
        const left = this.#valueOf(expression.left);
        if (operator === 'and' || operator === 'or')
          return isTrue(left) === (operator === 'or') ? left : this.#valueOf(expression.right);
        return this.#binary(operator, left, this.#valueOf(expression.right));
      }
    }
  }

  #binary(operator: string, left: Value, right: Value): Value {
    if (operator === '==' || operator === '~=') return this.#areEqual(left, right) === (operator === '==');
    if (typeof left === 'number' && typeof right === 'number') {
      if (operator === '*' && Math.abs(left * right) < 1e12) return left * right + 0;
      if (operator !== '*') return left === right ? operator.endsWith('=') : left < right === operator.startsWith('<');
    }
    const [input, factor] = typeof left === 'number' ? [right, left] : [left, right];
    if (operator !== '*' || !isInput(input) || (input.factor ?? 1) !== 1 || typeof factor !== 'number')
      throw new UnknownScript(`applies ${operator} to values that are not constant`);
    this.#multiplied.push(input);
    return { ...input, factor };
  }

  #areEqual(left: Value, right: Value): boolean {
    if (isLiteral(left) && isLiteral(right)) return left === right;
    // In Lua, `GET` of a missing key returns false, which is never equal to a script argument.
    if (left === false || right === false) return false;
    const other = left === STORED ? right : right === STORED ? left : undefined;
    if (other === null) return false;
    if (!isText(other)) throw new UnknownScript("compares something other than the key's value with the caller's");
    if (!isSame((this.#value ??= other), other)) throw new UnknownScript('compares the key with several values');
    return this.#state === 'mine';
  }

  #call(name: string, args: readonly Value[]): Value {
    const [first] = args;
    if ((name === 'redis.call' || name === 'redis.pcall') && typeof first === 'string')
      return this.#command(upperCase(first), args[1], args.slice(2));
    if (args.length === 1) {
      if (name === 'tostring' && isText(first)) return first;
      if (name === 'tonumber' && isInput(first) && first.factor === undefined) return { ...first, factor: 1 };
      if (name === 'redis.status_reply' && typeof first === 'string') return { type: 'table', reply: first };
    }
    throw new UnknownScript(`has an unsupported call of ${name.slice(0, 40)}`);
  }

  #command(command: string, key: Value | undefined, args: readonly Value[]): Value {
    const shown = JSON.stringify(command.slice(0, 40));
    if (!/^(GET|EXISTS|DEL|UNLINK|P?EXPIRE|P?SETEX|SET)$/.test(command)) throw new UnknownScript(`calls ${shown}`);
    if (!isInput(key) || !isText(key)) throw new UnknownScript(`calls ${shown} with a key that is not an argument`);
    if (!isSame((this.#key ??= key), key)) throw new UnknownScript('uses several keys');
    if (this.#hasWritten) throw new UnknownScript(`calls ${shown} after it has changed the key`);
    if (command === 'GET' && args.length === 0) return this.#state !== 'missing' && STORED;
    if (command === 'EXISTS' && args.length === 0) return Number(this.#state !== 'missing');
    if (this.#state !== 'mine') throw new UnknownScript(`calls ${shown} although the key lacks the caller's value`);
    this.#hasWritten = true;
    if ((command === 'DEL' || command === 'UNLINK') && args.length === 0) return 1;
    const [unit, amount] = this.#durationIn(command, args);
    const unitMs = UNIT_MS[unit];
    if (unitMs === undefined || !(isInput(amount) || typeof amount === 'number' || typeof amount === 'string'))
      throw new UnknownScript(`calls ${shown} with unsupported arguments`);
    const mayDelete = command.endsWith('EXPIRE');
    this.#expiry = { amount, unitMs, mayDelete };
    return mayDelete ? 1 : { type: 'table', reply: 'OK' };
  }

  /** Returns a key of `UNIT_MS` and the amount, if the command changes only the expiry. */
  #durationIn(command: string, args: readonly Value[]): readonly [unit: string, amount?: Value | undefined] {
    const isMine = (value: Value | undefined): boolean =>
      value === STORED || (isText(value) && isSame(value, this.#value));
    if (command.endsWith('EXPIRE') && args.length === 1) return [command, args[0]];
    if (command.endsWith('SETEX') && args.length === 2 && isMine(args[1])) return [command, args[0]];
    if (command !== 'SET' || !isMine(args[0])) return [''];
    const flags = args.slice(1).map((flag) => (typeof flag === 'string' ? upperCase(flag) : flag));
    const [unit, amount, ...others] =
      flags[0] === 'XX' ? flags.slice(1) : flags.at(-1) === 'XX' ? flags.slice(0, -1) : flags;
    return (unit === 'PX' || unit === 'EX') && others.length === 0 ? [unit, amount] : [''];
  }
}

/** Converts only ASCII letters to upper case. `toUpperCase` would also turn some other letters into ASCII ones. */
function upperCase(text: string): string {
  return text.replace(/[a-z]+/g, (letters) => letters.toUpperCase());
}

function isLiteral(value: Value | undefined): value is Literal {
  return value === null || (value !== undefined && typeof value !== 'object');
}

function isInput(value: Value | undefined): value is Input {
  return typeof value === 'object' && value?.type === 'input';
}

function isText(value: Value | undefined): value is Input | string {
  return typeof value === 'string' || (isInput(value) && value.factor === undefined);
}

/** Whether both values are the same literal, or the same element of `KEYS` or `ARGV`. */
function isSame(one: Value, other: Value | undefined): boolean {
  return isInput(one) && isInput(other) ? one.table === other.table && one.index === other.index : one === other;
}

function isTrue(value: Value): boolean {
  if (isInput(value)) throw new UnknownScript('tests whether an argument is given');
  return value !== null && value !== false;
}

/** Converts a script's return value to a reply, as Redis does. */
function replyOf(value: Value): Reply {
  if (typeof value === 'boolean') return value ? 1 : null;
  if (isLiteral(value)) return value;
  if (value.type !== 'table') throw new UnknownScript('returns a value that is not constant');
  return value.reply;
}
