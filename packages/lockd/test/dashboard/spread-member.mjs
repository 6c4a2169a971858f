// An instance of an application that spreads `sync`. It prints an event when it runs all items that do not fail.
const [entry, json] = process.argv.slice(2);
const { options, count, failing = [] } = JSON.parse(json);
const { connect, embed } = await import(entry);
const locks = await (options.peers === undefined ? connect : embed)(options);
const items = Array.from({ length: count }, (_, id) => `t${id}`);
const spread = locks.spread('sync', { items, onError: () => {} }, async (id, { signal }) => {
  if (failing.includes(id)) throw new Error('the tenant is broken');
  if (spread.owned.length === count - failing.length) console.log(JSON.stringify({ event: 'running' }));
  await new Promise((resolve) => signal.addEventListener('abort', resolve));
});
setInterval(() => {}, 60_000);
