// node-redis searches, aggregates and manages an index, on hashes and JSON documents and in both protocols.
'use strict';

const { createClient } = require('redis');
const { addresses, report } = require('../js/driver');
const { DIMENSIONS, TOOLS, blob, embed } = require('./catalog');

async function pagesOf(client, index) {
  const pages = [await client.ft.aggregateWithCursor(index, '*', { LOAD: '@price', COUNT: 3 })];
  while (Number(pages.at(-1).cursor)) pages.push(await client.ft.cursorRead(index, pages.at(-1).cursor));
  return pages.map(({ results }) => results.length);
}

async function use(ON, RESP) {
  const client = await createClient({ socket: addresses[0], RESP }).connect();
  const field = (AS, options) => ({ [ON === 'JSON' ? `$.${AS}` : AS]: { AS, ...options } });
  await client.ft.create('tools', {
    ...field('text', { type: 'TEXT' }),
    ...field('kind', { type: 'TAG' }),
    ...field('vector', { type: 'VECTOR', ALGORITHM: 'HNSW', TYPE: 'FLOAT32', DIM: DIMENSIONS, DISTANCE_METRIC: 'COSINE' }),
  }, { ON, PREFIX: 'tool:' });
  for (const tool of TOOLS) {
    if (ON === 'JSON') await client.json.set(`tool:${tool.name}`, '$', { ...tool, vector: embed(tool.text) });
    else await client.hSet(`tool:${tool.name}`, { ...tool, vector: blob(tool.text) });
  }
  await client.ft.alter('tools', field('price', { type: 'NUMERIC', SORTABLE: true }));
  await client.ft.aliasAdd('shop', 'tools');
  const names = async (query, options) => (await client.ft.search('shop', query, options)).documents.map(({ value }) => value.name);
  const groups = await client.ft.aggregate('tools', '*', {
    STEPS: [{ type: 'GROUPBY', properties: '@kind', REDUCE: { type: 'SUM', property: '@price', AS: 'sum' } }],
  });
  const seen = {
    text: await names('cutting', { SORTBY: 'price' }),
    filter: await names('@kind:{hand\\-tool} @price:[0 10]'),
    nearest: await names('*=>[KNN 2 @vector $query]', { PARAMS: { query: blob('wooden boards') } }),
    sums: Object.fromEntries(groups.results.map(({ kind, sum }) => [kind, Number(sum)])),
    documents: Number((await client.ft.info('tools')).num_docs),
    pages: await pagesOf(client, 'tools'),
    tags: [...await client.ft.tagVals('tools', 'kind')].sort(),
  };
  await client.ft.dropIndex('tools', { DD: true });
  return seen;
}

report(async () => [await use('HASH', 2), await use('HASH', 3), await use('JSON', 2), await use('JSON', 3)]);
