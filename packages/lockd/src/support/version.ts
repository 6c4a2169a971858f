/** Version of this program, as in package.json. It is a constant because a bundle has no package.json. */
export const VERSION = '1.0.0-rc.4';
