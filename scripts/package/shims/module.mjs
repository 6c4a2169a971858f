// Injected into each ES module of the bundle, to locate the files that it starts as worker threads or child processes.
export const moduleUrl = import.meta.url;
export const resolveBundled = (name) => new URL(`./${name}.js`, moduleUrl).href;
