import { HTML, SCRIPT_HASH, STYLE_HASH } from '#status-page';

/** The status page that browsers get at the client port. It loads no other files. Its sources are in `browser`. */
export const PAGE: string = HTML;

/** Only the page's own script and style are allowed, and no other page may frame it. It may connect to any host, because it queries all members. */
export const PAGE_POLICY: string = [
  "default-src 'none'",
  `script-src '${SCRIPT_HASH}'`,
  `style-src '${STYLE_HASH}'`,
  'connect-src ws: wss:',
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join('; ');
