// One of several processes that call an API as fast as they are allowed to.
//
//   node worker.ts '{"name":"worker-1","url":"http://…","endpoints":["ws://…"] or null,"calls":10}'

import { connect } from '@lockd/client';

interface Options {
  readonly name: string;
  readonly url: string;
  readonly endpoints: string[] | null;
  readonly calls: number;
}

const { name, url, endpoints, calls } = JSON.parse(process.argv[2]!) as Options;

async function callApi() {
  await (await fetch(url)).text();
}

async function withoutLimit() {
  for (let call = 0; call < calls; call++) await callApi();
}

async function withSharedLimit(endpoints: string[]) {
  const client = await connect({ endpoints });
  // The first `fetch` loads Node's HTTP client, which can take longer than the margin that a limiter allows a request.
  await fetch(url, { method: 'HEAD' });
  const partner = client.limiter('partner-api', { rate: 10, per: '1s' });
  for (let call = 0; call < calls; call++) await partner.run(callApi);
  await client.close();
}

await (endpoints === null ? withoutLimit() : withSharedLimit(endpoints));
process.stdout.write(`${JSON.stringify({ name, event: 'done' })}\n`);
