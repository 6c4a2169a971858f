/**
 * Escapes lock names for the wire. A name may be any JavaScript string, but UTF-8 cannot encode a lone surrogate:
 * decoders replace each by U+FFFD, which would make different names equal. So names are sent in a canonical,
 * well-formed form. A lone surrogate becomes U+FDD0 (a noncharacter) followed by its four hex digits, and U+FDD0 itself
 * becomes U+FDD0 `fdd0`.
 */
import { LIMITS } from './limits.ts';
import { utf8ByteLength } from './utf8.ts';

const ESCAPE = '\ufdd0';
// With the `u` flag a surrogate class matches only surrogates that are not part of a pair.
const LONE_SURROGATE = /[\ud800-\udfff]/gu;
const LONE_SURROGATE_OR_ESCAPE = /[\ud800-\udfff\ufdd0]/gu;

// Detects names that may need escaping. Most need none, and this check is cheaper than running the replacement.
const NEEDS_ESCAPE = /[\ud800-\udfff\ufdd0]/;

function escapeUnit(unit: string): string {
  return ESCAPE + unit.charCodeAt(0).toString(16).padStart(4, '0');
}

/**
 * Returns the escaped form in which a client sends `name`. Different names stay different. Not idempotent, so apply it
 * only once.
 */
export function canonicalName(name: string): string {
  return NEEDS_ESCAPE.test(name) ? name.replace(LONE_SURROGATE_OR_ESCAPE, escapeUnit) : name;
}

/**
 * Escapes any raw lone surrogates in a name that the server has received. Names that the client has escaped pass
 * unchanged, so this is idempotent.
 */
export function escapeLoneSurrogates(name: string): string {
  return NEEDS_ESCAPE.test(name) ? name.replace(LONE_SURROGATE, escapeUnit) : name;
}

/**
 * The escaped form of the metadata key `__proto__`. Stored metadata has this form, and a decoder may refuse the raw
 * key. No other key can collide with this form, because underscores are not otherwise escaped.
 */
const ESCAPED_PROTO = `${ESCAPE}005f_proto__`;

/** Escapes a metadata key for sending, like `canonicalName`, but also escapes `__proto__`. */
export function canonicalKey(key: string): string {
  return key === '__proto__' ? ESCAPED_PROTO : canonicalName(key);
}

/** Escapes a received metadata key, like `escapeLoneSurrogates`, but also escapes `__proto__`. */
export function escapeKey(key: string): string {
  return key === '__proto__' ? ESCAPED_PROTO : escapeLoneSurrogates(key);
}

/**
 * The inverse of `canonicalName` and `canonicalKey`, for showing names to people and programs.
 */
export function originalName(canonical: string): string {
  if (!canonical.includes('\ufdd0')) return canonical;
  return canonical.replace(/\ufdd0([0-9a-f]{4})/g, (whole, hex: string) => {
    const unit = Number.parseInt(hex, 16);
    const isEscapable = unit === 0xfdd0 || unit === 0x5f || (unit >= 0xd800 && unit <= 0xdfff);
    return isEscapable ? String.fromCharCode(unit) : whole;
  });
}

/** Returns why a canonical name is invalid, or undefined. `what` names the argument in the message. */
export function nameProblem(canonical: string, what = 'a name'): string | undefined {
  if (canonical.length === 0) return `${what} must not be empty`;
  // Fast path: a UTF-16 code unit takes at most three bytes in UTF-8, so a short name cannot exceed the limit.
  if (canonical.length * 3 <= LIMITS.maxNameBytes) return undefined;
  const bytes = canonical.length > LIMITS.maxNameBytes ? canonical.length : utf8ByteLength(canonical);
  return bytes > LIMITS.maxNameBytes
    ? `${what} must be at most ${LIMITS.maxNameBytes} bytes in UTF-8, but has at least ${bytes}: use a shorter one, or a hash of it`
    : undefined;
}
