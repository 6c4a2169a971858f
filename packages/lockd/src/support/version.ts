/** Version of this program, as in package.json. It is a constant because a bundle has no package.json. */
export const VERSION = '0.16.0';
