const NUMBER = String.raw`(?:0|[1-9]\d*)`;
/** A part of a prerelease, as in semver. In a file name, the extension is none. */
const PART = String.raw`(?!(?:tgz|tar|cdx)\b)(?:\d*[a-zA-Z-][\da-zA-Z-]*|${NUMBER})`;
const VERSION = String.raw`${NUMBER}\.${NUMBER}\.${NUMBER}(?:-${PART}(?:\.${PART})*)?`;

/**
 * The files that repeat the current version, each with the text before it. The sources repeat it because a bundle
 * cannot read package.json. Any other number, as in "upgrade from 1.2.0", names a release and must stay.
 */
const PLACES: [RegExp, string][] = [
  [/^(?!examples\/frameworks\/)(?:.*\/)?package\.json$/, '^  "version": "'],
  [/^package-lock\.json$/, String.raw`^(?:|    "": )\{\s+"name": ".*",\s+"version": "`],
  [/^packages\/\w+\/src\/.*\.ts$/, "const VERSION = '|lockd-client-js/"],
  [/^deploy\/|^(?!CHANGELOG|bench\/results\/).*\.md$/, 'lockd(?::|-|-client-|-raft-|-source-maps-)|"version":"'],
];

export const isVersion = (text: string): boolean => new RegExp(`^${VERSION}$`).test(text);

/** Returns the text of the file at `path`, with `version` wherever it repeats the current version. */
export function withVersion(path: string, text: string, version: string): string {
  const before = PLACES.find(([files]) => files.test(path))?.[1];
  return before === undefined ? text : text.replaceAll(new RegExp(`(?<=${before})${VERSION}`, 'gm'), version);
}
