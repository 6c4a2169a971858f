import { HTML, SCRIPT_HASH, STYLE_HASH } from '#status-page';

/** The dashboard that browsers get at the client port. It loads no other files. Its sources are in `browser`. */
export const PAGE: string = HTML;

/**
 * The dashboard page that `lockd dashboard` serves. Its login form asks for the key that the command prints, instead of
 * an auth token.
 */
export const COMMAND_PAGE: string = HTML.replace('<html ', '<html data-command ');

/**
 * The page's content security policy. It allows only the page's own script, style and icon. The page may connect only
 * to the server that it came from, and no other page may frame it.
 */
export const PAGE_POLICY: string = [
  "default-src 'none'",
  `script-src '${SCRIPT_HASH}'`,
  `style-src '${STYLE_HASH}'`,
  'img-src data:',
  "connect-src 'self'",
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join('; ');
