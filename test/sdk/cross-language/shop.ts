// The worker of the order workflow.

import fastify from 'fastify';
import { createClient, createRouter } from '../../../src/client/index.ts';
import { order } from './workflow.ts';

const { ASSENT_URLS = '', SHOP_PORT } = process.env;
const self = `http://127.0.0.1:${SHOP_PORT}`;
const client = createClient({
  endpoints: ASSENT_URLS.split(','),
  signingKeys: { file: 'shop-keys.json' },
});
const worker = client.worker({ callback: `${self}/callback`, workflows: [order] });
const signature = {
  keys: { file: 'shop-keys.json' },
  audience: self,
  callers: 'any',
} as const;
const app = fastify();
app.register(createRouter({ '/callback': worker }, { signature }).fastify);
await app.listen({ host: '127.0.0.1', port: Number(SHOP_PORT) });
console.log(`ready at ${self}`);
