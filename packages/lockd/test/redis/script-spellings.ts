/** Generates scripts of the shape "if the value is mine, delete or expire", and mutants of them. */
import * as fc from 'fast-check';

/**
 * The arguments of every generated script. The lock's value is in `ARGV[1]`, `ARGV[3]` and `KEYS[2]`, and the duration
 * in `ARGV[2]` and `KEYS[3]`.
 */
export const KEYS: readonly string[] = ['lock', 'mine', '500000'];
export const ARGV: readonly string[] = ['mine', '500000', 'mine', 'theirs'];

const pick = fc.constantFrom;

/**
 * The grammar of the generated scripts. Spaces separate tokens, and a token that begins with `$` expands to one of its
 * alternatives.
 */
const PARTS: Readonly<Record<string, fc.Arbitrary<string>>> = {
  $body: pick(
    'if $isMine then return $write else return $reply end',
    'if $isMine then return $write $; end $; return $reply $;',
    'if $isMine then $write $; return $reply end return $reply',
    'if $isMine then $write end',
    'if $isNotMine then return $reply end return $write',
    'if $isNotMine then return $reply else $write $; return $reply end',
    'if $isMissing then return $reply elseif $isMine then return $write else return $reply end',
    'if $isMissing then return $; end if $isNotMine then return $reply end $write return $reply',
    'local result = $reply $; if $isMine then result = $write end return result',
    'local result if $isMine then local done = $write result = done and $reply end return result',
    'return $isMine and $write or $reply',
    'if $isMine and $isMine then return $write end return $reply',
    'if $isNotMine then return $reply elseif $isMine then return $write end',
    'if $isMine and $count == 1 then return $reply end return $reply',
    'if $isMine then if $count > 0 then return true end end return false',
  ),
  $isMine: pick('$read == $value', '$value == $read', '( $read == $value )', 'stored and stored == $value'),
  $isNotMine: pick('$read ~= $value', 'not ( $value == $read )', 'not stored or stored ~= $value'),
  $isMissing: pick('not $read', 'stored == false', "$call ( 'exists' , $key ) == 0"),
  $read: pick("$call ( 'get' , $key )", 'stored'),
  $write: pick(
    '$count',
    '$count',
    "$call ( 'set' , $key , $value , 'px' , $duration , 'xx' )",
    "$call ( 'set' , $key , stored , 'xx' , 'ex' , $duration )",
    "$call ( 'psetex' , $key , $duration , $value )",
  ),
  $count: pick(
    "$call ( 'del' , $key )",
    "$call ( 'unlink' , $key )",
    "$call ( 'pexpire' , $key , $duration )",
    "$call ( 'pexpire' , $key , $duration * 1000 )",
    "$call ( 'expire' , $key , $duration )",
  ),
  $call: pick('redis . call', 'redis . pcall'),
  $key: pick('KEYS [ 1 ]', 'key'),
  $duration: pick('ARGV [ 2 ]', 'tonumber ( ARGV [ 2 ] )', 'KEYS [ 3 ]', '40000'),
  $reply: pick('0', '1', '- 1', 'nil', 'true', 'false', '"lost"', '{ 0 , "no" , false , nil , 2 }'),
  '$;': pick('', ';'),
};

/** Generates the tokens of one script. */
const spelling: fc.Arbitrary<string[]> = fc.gen().map((generate) => {
  const choose = <Value>(arbitrary: fc.Arbitrary<Value>): Value => generate(() => arbitrary);
  const value = choose(pick('ARGV [ 1 ]', 'ARGV [ 3 ]', 'KEYS [ 2 ]', 'tostring ( ARGV [ 1 ] )', '"mine"'));
  const expand = (template: string): string[] =>
    template.split(' ').flatMap((token) => {
      if (token === '$value') return expand(choose(pick(value, 'id')));
      if (token.startsWith('$')) return expand(choose(PARTS[token] as fc.Arbitrary<string>));
      if (token.startsWith("'")) return [choose(pick(token, token.toUpperCase(), token.replaceAll("'", '"')))];
      return token === '' ? [] : [token];
    });
  return expand(`local key , id = KEYS [ 1 ] , ${value} $; local stored = $call ( 'get' , $key ) $; $body`);
});

const GAPS = [' ', ' ', ' ', '\t', '\n', '\r\n  ', ' -- return 7\n', ' --[[ return\n7 ]] ', ' --[=[ ]] ]=] '];

/** Joins tokens with the given whitespace. Nothing is inserted before `(`, because Lua rejects a line break there. */
function laidOut(tokens: readonly string[], gaps: readonly string[]): string {
  return tokens.map((token, at) => (token === '(' ? '' : gaps[at % gaps.length]) + token).join('');
}

const gaps = fc.array(pick(...GAPS), { minLength: 1, maxLength: 7 });

export const scripts: fc.Arbitrary<string> = fc.tuple(spelling, gaps).map((parts) => laidOut(...parts));

/**
 * Groups of interchangeable tokens, for mutations. Swapping within a group often leaves valid Lua with another meaning.
 */
const GROUPS = [
  ['==', '~=', '<', '<=', '>', '>=', '*', '+', '..'],
  ['and', 'or'],
  ['KEYS', 'ARGV'],
  ['0', '1', '2', '3', '4', '1000', '40000', '1.5'],
  ['key', 'id', 'stored', 'result', 'nil', 'true', 'false', '"mine"', '"theirs"', '"lock"', '""'],
  ['tonumber', 'tostring', 'type'],
  ['get', 'exists', 'del', 'getdel', 'expire', 'pexpire', 'pexpireat', 'persist', 'pttl', 'set', 'setex', 'psetex'].map(
    (command) => `'${command}'`,
  ),
  ["'px'", "'ex'", "'xx'", "'nx'", "'keepttl'"],
];
const INSERTIONS = [
  'not',
  'local',
  'return',
  'else',
  'end',
  ';',
  '--',
  '--[[',
  '-- \r',
  '\n(',
  ', key',
  '* 0',
  '\u00a0',
];
const STATEMENTS = [
  "redis.call('del', key)",
  "redis.call('incr', 'count')",
  'id = ARGV[4]',
  'local stored = id',
  'x = 1',
];

export const mutants: fc.Arbitrary<string> = fc
  .tuple(spelling, gaps, fc.array(fc.noBias(fc.tuple(fc.nat(5), fc.nat(), fc.nat())), { minLength: 1, maxLength: 2 }))
  .map(([original, layout, changes]) => {
    const tokens = [...original];
    const groupOf = (token: string) =>
      GROUPS.find((group) => group.some((each) => each.toLowerCase() === token.toLowerCase()));
    for (const [kind, place, choice] of changes) {
      const placeWhere = (test: (token: string) => unknown): number => {
        const places = tokens.flatMap((token, at) => (test(token) ? [at] : []));
        return places[place % places.length] ?? 0;
      };
      const oneOf = (options: readonly string[] = ['']): string => options[choice % options.length] as string;
      if (kind === 0) tokens.splice(place % tokens.length, 1);
      else if (kind === 1) tokens.splice(place % tokens.length, 0, oneOf(INSERTIONS));
      else if (kind === 2)
        tokens.splice(
          placeWhere((token) => /^(if|return|end)$/.test(token)),
          0,
          oneOf(STATEMENTS),
        );
      else tokens[placeWhere(groupOf)] = oneOf(groupOf(tokens[placeWhere(groupOf)] as string));
    }
    return laidOut(tokens, layout);
  });
