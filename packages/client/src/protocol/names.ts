/**
 * Names are arbitrary JavaScript strings; UTF-8 cannot carry a lone surrogate, and decoders replace different ones
 * by the same U+FFFD, which would make two names one. So names travel in a canonical, well-formed form: a lone
 * surrogate becomes U+FDD0 (a noncharacter) and its four hex digits, and U+FDD0 itself becomes U+FDD0 `fdd0`.
 */
import { LIMITS } from './limits.ts';
import { utf8ByteLength } from './utf8.ts';

const ESCAPE = '\ufdd0';
// With the `u` flag a surrogate class matches only surrogates that are not part of a pair.
const LONE_SURROGATE = /[\ud800-\udfff]/gu;
const LONE_SURROGATE_OR_ESCAPE = /[\ud800-\udfff\ufdd0]/gu;

// Most names are ASCII; this test is cheaper than the replacement.
const NEEDS_ESCAPE = /[\ud800-\udfff\ufdd0]/;

function escapeUnit(unit: string): string {
  return ESCAPE + unit.charCodeAt(0).toString(16).padStart(4, '0');
}

/** What a client sends for `name`. Different names give different canonical names. Not idempotent: apply it once. */
export function canonicalName(name: string): string {
  return NEEDS_ESCAPE.test(name) ? name.replace(LONE_SURROGATE_OR_ESCAPE, escapeUnit) : name;
}

/** What the gateway does to every name that comes in: canonical names pass unchanged, a raw lone surrogate is escaped. Idempotent. */
export function escapeLoneSurrogates(name: string): string {
  return NEEDS_ESCAPE.test(name) ? name.replace(LONE_SURROGATE, escapeUnit) : name;
}

/**
 * What a metadata key `__proto__` travels as. Clients of the first release end a connection that shows them the key itself. No
 * canonical name has an escaped underscore.
 */
const ESCAPED_PROTO = `${ESCAPE}005f_proto__`;

/** As `canonicalName`, for a key of metadata. */
export function canonicalKey(key: string): string {
  return key === '__proto__' ? ESCAPED_PROTO : canonicalName(key);
}

/** As `escapeLoneSurrogates`, for a key of metadata. */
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
  // Three bytes a unit is the most UTF-8 takes.
  if (canonical.length * 3 <= LIMITS.maxNameBytes) return undefined;
  const bytes = canonical.length > LIMITS.maxNameBytes ? canonical.length : utf8ByteLength(canonical);
  return bytes > LIMITS.maxNameBytes
    ? `${what} must be at most ${LIMITS.maxNameBytes} bytes in UTF-8, but has at least ${bytes}: use a shorter one, or a hash of it`
    : undefined;
}
