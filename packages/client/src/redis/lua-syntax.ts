/**
 * Parses the subset of Lua 5.1 that lock scripts use: locals, conditions, calls and `return`. The subset has no loops
 * or functions.
 */

export type Literal = null | boolean | number | string;

export type Expression =
  | { readonly type: 'literal'; readonly value: Literal }
  | { readonly type: 'local'; readonly name: string }
  | { readonly type: 'input'; readonly table: 'KEYS' | 'ARGV'; readonly index: number }
  | { readonly type: 'call'; readonly name: string; readonly args: readonly Expression[] }
  | { readonly type: 'array'; readonly items: readonly Expression[] }
  | { readonly type: 'not'; readonly operand: Expression }
  | { readonly type: 'binary'; readonly operator: string; readonly left: Expression; readonly right: Expression };

export type Statement =
  | { readonly type: 'declare' | 'assign'; readonly names: readonly string[]; readonly values: readonly Expression[] }
  | { readonly type: 'if'; readonly condition: Expression; readonly ifTrue: Block; readonly ifFalse: Block }
  | { readonly type: 'return' | 'evaluate'; readonly value: Expression };

export type Block = readonly Statement[];

/**
 * Thrown for a Lua script that the adapter does not support. The message continues a sentence about the script, such as
 * "is too long".
 */
export class UnknownScript extends Error {}

/**
 * The most tokens in a script: several times more than a lock script has, but too few to reach Lua's own limits on
 * nesting and locals.
 */
const MAX_TOKENS = 190;

/**
 * Matches one Lua token. The alternatives are, in order: a long comment, a line comment, the start of a long comment
 * that Lua refuses, a string without escapes, a word, a comparison, and any other character but a space.
 */
const TOKEN =
  /--\[(=*)\[(?:(?!\[\[).)*?\]\1\]|--(?!\[=*\[)[^\r\n]*|(--\[.*)|"[^"\\\r\n]*"|'[^'\\\r\n]*'|\w+|[=~<>]=|[^ \t\r\n\f\v]/gs;
const RESERVED =
  /^(and|break|do|else|elseif|end|false|for|function|if|in|local|nil|not|or|repeat|return|then|true|until|while|KEYS|ARGV|redis|tonumber|tostring)$/;
const BLOCK_END = /^(else|elseif|end|)$/;
/** Lua's binary operators, from the lowest precedence to the highest. */
const OPERATORS: readonly (readonly string[])[] = [['or'], ['and'], ['==', '~=', '<', '>', '<=', '>='], ['*']];
const NIL: Expression = { type: 'literal', value: null };

/**
 * Splits a Lua script into tokens, without comments. A parenthesis at the start of a line becomes the token `\n(`,
 * because Lua does not accept it as the start of a call's arguments.
 */
export function tokensOf(lua: string): string[] {
  const tokens: string[] = [];
  let end = 0;
  for (const { 0: token, 2: badComment, index } of lua.matchAll(TOKEN)) {
    if (token.startsWith('--') && badComment === undefined) continue;
    tokens.push(token === '(' && /[\r\n]/.test(lua.slice(end, index)) ? '\n(' : token);
    end = index + token.length;
  }
  return tokens;
}

/** Parses the tokens of a script. Throws `UnknownScript` for unsupported syntax. */
export function parse(tokens: readonly string[]): Block {
  if (tokens.length > MAX_TOKENS) throw new UnknownScript('is too long');
  return new Parser(tokens).script();
}

class Parser {
  readonly #tokens: readonly string[];
  #at = 0;

  constructor(tokens: readonly string[]) {
    this.#tokens = tokens;
  }

  script(): Block {
    const block = this.#block();
    this.#expect('');
    return block;
  }

  /** The next token, or an empty string at the end. */
  get #next(): string {
    return this.#tokens[this.#at] ?? '';
  }

  #block(): Block {
    const block: Statement[] = [];
    while (!BLOCK_END.test(this.#next) && block.at(-1)?.type !== 'return') {
      block.push(this.#statement());
      this.#accept(';');
    }
    return block;
  }

  #statement(): Statement {
    if (this.#accept('if')) return this.#condition();
    if (this.#accept('return'))
      return { type: 'return', value: BLOCK_END.test(this.#next) || this.#next === ';' ? NIL : this.#expression() };
    if (this.#next === 'redis') return { type: 'evaluate', value: this.#call() };
    const type = this.#accept('local') ? 'declare' : 'assign';
    const names = this.#list(() => this.#name());
    if (type === 'declare' && this.#next !== '=') return { type, names, values: [] };
    this.#expect('=');
    return { type, names, values: this.#list(() => this.#expression()) };
  }

  /** Parses the rest of an `if` or `elseif` statement. */
  #condition(): Statement {
    const condition = this.#expression();
    this.#expect('then');
    const ifTrue = this.#block();
    if (this.#accept('elseif')) return { type: 'if', condition, ifTrue, ifFalse: [this.#condition()] };
    const ifFalse = this.#accept('else') ? this.#block() : [];
    this.#expect('end');
    return { type: 'if', condition, ifTrue, ifFalse };
  }

  #expression(level = 0): Expression {
    const operators = OPERATORS[level];
    if (operators === undefined) return this.#operand();
    let left = this.#expression(level + 1);
    while (operators.includes(this.#next))
      left = { type: 'binary', operator: this.#take(), left, right: this.#expression(level + 1) };
    return left;
  }

  #operand(): Expression {
    const token = this.#next;
    if (this.#accept('not')) return { type: 'not', operand: this.#operand() };
    if (this.#accept('nil')) return NIL;
    if (this.#accept('true') || this.#accept('false')) return { type: 'literal', value: token === 'true' };
    if (this.#accept('-')) return { type: 'literal', value: 0 - this.#integer() };
    if (/^\d/.test(token)) return { type: 'literal', value: this.#integer() };
    if (/^["']./s.test(token)) return { type: 'literal', value: this.#take().slice(1, -1) };
    if (this.#accept('{')) return { type: 'array', items: this.#listUntil('}') };
    if (token === 'redis' || token === 'tonumber' || token === 'tostring') return this.#call();
    if (this.#accept('(') || this.#accept('\n(')) {
      const inner = this.#expression();
      this.#expect(')');
      return inner;
    }
    if (token !== 'KEYS' && token !== 'ARGV') return { type: 'local', name: this.#name() };
    this.#take();
    this.#expect('[');
    const index = this.#integer();
    this.#expect(']');
    return { type: 'input', table: token, index };
  }

  #call(): Expression {
    let name = this.#take();
    if (name === 'redis') {
      this.#expect('.');
      name = `redis.${this.#name()}`;
    }
    this.#expect('(');
    return { type: 'call', name, args: this.#listUntil(')') };
  }

  #listUntil(closing: string): Expression[] {
    const items = this.#next === closing ? [] : this.#list(() => this.#expression());
    this.#expect(closing);
    return items;
  }

  #list<Item>(item: () => Item): Item[] {
    const items = [item()];
    while (this.#accept(',')) items.push(item());
    return items;
  }

  #name(): string {
    if (!/^[A-Za-z_]/.test(this.#next) || RESERVED.test(this.#next)) throw this.#unexpected();
    return this.#take();
  }

  #integer(): number {
    if (!/^\d{1,12}$/.test(this.#next)) throw this.#unexpected();
    return Number(this.#take());
  }

  #take(): string {
    const token = this.#next;
    this.#at++;
    return token;
  }

  #accept(token: string): boolean {
    if (this.#next !== token) return false;
    this.#at++;
    return true;
  }

  #expect(token: string): void {
    if (!this.#accept(token)) throw this.#unexpected();
  }

  #unexpected(): UnknownScript {
    const token = this.#next.trim().slice(0, 40);
    return new UnknownScript(this.#next === '' ? 'is incomplete' : `has an unsupported ${JSON.stringify(token)}`);
  }
}
