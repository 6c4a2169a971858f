/** Matches one block of a PEM file: a certificate or a key. */
const PART = /-----BEGIN ([A-Z\d ]+)-----((?:(?!-----BEGIN).)*?)-----END \1-----/gs;
const LINE = /.{1,64}/g;

/**
 * Normalizes PEM text so that TLS can read it. Users concatenate PEM files without a line break, indent them, save them
 * with empty lines or as UTF-16, or put them into variables with a literal `\n`. TLS would then find no certificate, or
 * silently only some.
 */
export function tidyPem(text: string): string {
  // Remove NUL characters: if the file was saved as UTF-16, every second byte is 0.
  return text.replaceAll('\0', '').replace(PART, (part, label: string, body: string, offset: number, whole: string) => {
    const before = offset === 0 || whole[offset - 1] === '\n' ? '' : '\n';
    const after = /^(?:\r?\n|$)/.test(whole.slice(offset + part.length, offset + part.length + 2)) ? '' : '\n';
    const content = body.replace(/\s|\\[nr]/g, '');
    // Rewrap only plain base64. An encrypted key has headers, in which line breaks matter.
    const isPlain = /^[A-Za-z\d+/]+=*$/.test(content);
    const lines = isPlain ? `\n${content.match(LINE)?.join('\n')}\n` : body;
    return `${before}-----BEGIN ${label}-----${lines}-----END ${label}-----${after}`;
  });
}
