import { isError } from '../support/thrown.ts';

/**
 * Describes why the file of a setting cannot be read. Users sometimes pass the content instead of a path, such as a
 * private key or an auth token. Such a value may be secret, so it is omitted.
 */
export function fileFailure(path: string, error: unknown): string {
  const message = isError(error) ? error.message : String(error);
  const { code = message } = Object(error) as { readonly code?: string };
  const isMissing = /^(?:ENOENT|ENAMETOOLONG|ENOTDIR)\b/.test(code) || path.includes('\0');
  const isContent = /^\s*\{|-----BEGIN|\n.|^[^/\\.]{16,}$/s.test(path);
  return isMissing && isContent
    ? 'there is no such file. If the value is the content itself, save it in a file, and give the path of that file'
    : `${path}: ${message}`;
}
