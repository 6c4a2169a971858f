interface Runtime {
  readonly process?: {
    readonly getBuiltinModule?: (name: string) => unknown;
  };
}

/**
 * Returns a built-in module of Node.js, or undefined on other platforms. `process.getBuiltinModule` needs
 * no import, so the files that use it load in browsers.
 */
export function nodeModule<Module>(name: string): Module | undefined {
  return (globalThis as Runtime).process?.getBuiltinModule?.(name) as Module | undefined;
}
