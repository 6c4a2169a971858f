import dns from 'node:dns';
import { oneAtATime } from '../protocol/index.ts';

const lookUpAll = oneAtATime<undefined, [Error | null, readonly dns.LookupAddress[]]>((name, _options, callback) =>
  dns.lookup(name, { all: true }, callback),
);

/**
 * Resolves to the IPv4 and IPv6 addresses of a name, without duplicates. Rejects if the lookup fails or finds none.
 *
 * Uses the system's resolver, which applies the hosts file and search domains, as Kubernetes needs. That resolver
 * ignores `dns.setServers()`, so servers that the application has set are queried directly.
 */
export async function addressesOf(name: string): Promise<readonly string[]> {
  const hasOwnServers = dns.getServers().join() !== new dns.Resolver().getServers().join();
  return [...new Set(await (hasOwnServers ? query(name) : lookUp(name)))];
}

function lookUp(name: string): Promise<readonly string[]> {
  return new Promise((resolve, reject) => {
    lookUpAll(name, undefined, (error, found) =>
      error ? reject(error) : resolve(found.map(({ address }) => address)),
    );
  });
}

async function query(name: string): Promise<readonly string[]> {
  const answers = await Promise.allSettled([dns.promises.resolve4(name), dns.promises.resolve6(name)]);
  const addresses = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
  if (addresses.length > 0) return addresses;
  throw answers[0].status === 'rejected' ? answers[0].reason : new Error(`${name} has no A or AAAA records`);
}
