// The module `#report-page`, which scripts/package/web-pages.mjs generates from the folder `browser`.

/** The page, with its script and style inline and its slots still empty. */
export declare const HTML: string;
