// The programs of the guides, with the additions that their text describes, and with the parts of whole-*.cjs.
// No time limit can pass in them, so the order of events does not depend on the machine's speed.

import { codeSpansOf, pages, snippetsOf } from '../../documentation/pages.ts';

function spanOf(page, start) {
  const span = codeSpansOf(pages.get(page)).find((code) => code.startsWith(start));
  if (span === undefined) throw new Error(`${page} has no code that starts with ${start}`);
  return span;
}

/** Returns the file that a page shows, as an ES module with the replacements in `edits`. */
function fileOf(page, name, edits = {}) {
  let { text } = snippetsOf(page, pages.get(page)).find((snippet) => snippet.text.startsWith(`// ${name}\n`));
  for (const [shown, replacement] of Object.entries(edits)) {
    if (!text.includes(shown)) throw new Error(`${name} in ${page} does not contain ${shown}`);
    text = text.replace(shown, replacement);
  }
  return {
    [`guide-${name.replace('src/', '').replace('.ts', '.mts')}`]: text.replaceAll(
      /'\.\/(\S+)\.[jt]s'/g,
      "'./guide-$1.mjs'",
    ),
  };
}

const WEB_SERVICE = 'docs/guides/web-service.md';
const NESTJS = 'docs/guides/nestjs.md';

export const fastifyStartFlags = () =>
  spanOf(WEB_SERVICE, '--close-grace-delay').replace('15000', '3600000').split(' ');

const service = () => fileOf(WEB_SERVICE, 'service.ts', { ', autoInit: true': '', '0 3 * * *': '0 3 1 1 *' });

function express() {
  const withWhole = { 'import ': "import whole from './whole-express.cjs'\n$&" };
  return {
    ...service(),
    ...fileOf(WEB_SERVICE, 'setup.ts', {
      ...withWhole,
      '...lockOptions': '$&, ...whole.place',
      'export const service': 'const worker = whole.startWork(locks)\n$&',
      'servers: [server]': "$&, stopWorkers: () => worker.close(), handover: '1h', ...whole.limits",
      'exitOnSignals(close)': "exitOnSignals(() => close().then(whole.closePool), { deadline: '1h' })",
    }),
    ...fileOf(WEB_SERVICE, 'express.ts', {
      ...withWhole,
      '.use(onError)': ".post('/cases/:name', whole.route)$&",
      'process.env.PORT })': '$&\nwhole.addTo(server)',
    }),
  };
}

function fastify() {
  const handover = spanOf(WEB_SERVICE, 'handover:').replace('8s', '1h');
  const edits = {
    'import ': "import whole from './whole-fastify.cjs'\n$&",
    'await app.register(lockdPlugin': 'const workers = []\n$&',
    'client: locks': `client: whole.observe(locks), ${spanOf(WEB_SERVICE, 'stopWorkers:')}, ${handover}, ...whole.limits`,
    '...lockOptions': '$&, ...whole.place',
    'return app\n': 'await whole.addTo(app, workers)\n$&',
  };
  // `fastify start` creates the instance, and loads the application as a plugin.
  const [plugin] = Object.values(
    fileOf(WEB_SERVICE, 'app.ts', {
      ...edits,
      'async function buildApp(embedLocks = embed)': 'default async function (app, _options)',
      'const app = Fastify({ logger: true })': 'const embedLocks = embed',
      'return app': '',
    }),
  );
  return {
    ...service(),
    ...fileOf(WEB_SERVICE, 'app.ts', edits),
    ...fileOf(WEB_SERVICE, 'fastify.ts', { 'app.close())': "app.close(), { deadline: '1h' })" }),
    'guide-plugin.mts': plugin,
  };
}

function nestjs() {
  const withWhole = { 'import ': "import whole from './whole-nestjs.cjs';\n$&" };
  const [closeSockets] = Object.values(fileOf(NESTJS, 'src/main.ts, before app.listen()'));
  return {
    ...fileOf(NESTJS, 'src/app.module.ts', {
      ...withWhole,
      LOCKD_SECRET: '$&, ...whole.place',
      'return locks': 'return whole.observe(locks)',
      "handover: '8s'": "handover: '1h', ...whole.limits",
      'imports: [': `$&...whole.modules((sleep) => ({ ${spanOf(NESTJS, 'onModuleDestroy()')} })), `,
    }),
    ...fileOf(NESTJS, 'src/main.ts', {
      ...withWhole,
      'NestFactory.create': 'whole.create',
      'await app.listen': `const { Gateway, settings } = whole;
 if (settings.hasApollo && settings.adapter === 'fastify') {\n${closeSockets}}\n$&`,
    }),
    ...fileOf(NESTJS, 'src/orders.controller.ts'),
    ...fileOf(NESTJS, 'src/reports.service.ts'),
    ...fileOf(NESTJS, 'src/work.ts'),
  };
}

export const GUIDE_PROGRAMS = { express, fastify, nestjs };
