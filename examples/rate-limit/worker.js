// One of several processes that call an API as fast as they are allowed to.
//
//   node worker.js '{"name":"worker-1","url":"http://…","endpoints":["ws://…"] or null,"calls":10}'

import { connect } from '@lockd/client';

const { name, url, endpoints, calls } = JSON.parse(process.argv[2]);

async function callApi() {
  await (await fetch(url)).text();
}

async function withoutLimit() {
  for (let call = 0; call < calls; call++) await callApi();
}

async function withSharedLimit() {
  const client = await connect({ endpoints });
  const permits = client.semaphore('partner-api', { limit: 10 });
  for (let call = 0; call < calls; call++) {
    // A released permit stays reserved until a second after its grant, so ten permits allow ten calls per second.
    await permits.withPermit(callApi, { minHold: '1s', wait: '30s' });
  }
  await client.close();
}

await (endpoints === null ? withoutLimit() : withSharedLimit());
process.stdout.write(`${JSON.stringify({ name, event: 'done' })}\n`);
