// The module `#report-page`, which scripts/package/web-pages.ts generates from the folder `browser`.

/** The report's HTML template, with script and style inline. `renderReport()` fills in its `slot` comments. */
export declare const HTML: string;
