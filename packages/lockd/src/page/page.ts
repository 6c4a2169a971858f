import { HTML, SCRIPT_HASH, STYLE_HASH } from '#status-page';

/** The dashboard that browsers get at the client port. It loads no other files. Its sources are in `browser`. */
export const PAGE: string = HTML;

/** Only the page's own script, style and icon are allowed. It may connect only to the node that served it, and no other page may frame it. */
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
