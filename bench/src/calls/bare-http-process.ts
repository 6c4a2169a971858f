/** The baseline of the HTTP API: a `node:http` server that parses each JSON body, and responds at once. */
import { createServer } from 'node:http';

createServer((request, response) => {
  const chunks: Buffer[] = [];
  request.on('data', (chunk: Buffer) => chunks.push(chunk));
  request.on('end', () => {
    JSON.parse(Buffer.concat(chunks).toString());
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ token: '1798019460000042', validMs: 58_700 }));
  });
}).listen(Number(process.argv[2]), '127.0.0.1', () => process.stdout.write(`${JSON.stringify({ event: 'ready' })}\n`));
