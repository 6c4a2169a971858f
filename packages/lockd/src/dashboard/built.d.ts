// The module `#status-page`, which scripts/package/web-pages.ts generates from the folder `browser`.

/** The whole page, with its script and style inline. */
export declare const HTML: string;
/** Hashes of the inline script and style, for the content security policy. */
export declare const SCRIPT_HASH: string;
export declare const STYLE_HASH: string;
