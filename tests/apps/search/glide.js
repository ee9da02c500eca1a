// GLIDE searches and aggregates hashes and JSON documents, in both protocols.
'use strict';

const { GlideClient, GlideFt, GlideJson, ProtocolVersion } = require('@valkey/valkey-glide');
const { addresses, report } = require('../js/driver');
const { DIMENSIONS, TOOLS, blob, embed } = require('./catalog');

const objectOf = (record) => Object.fromEntries(record.map(({ key, value }) => [key, value]));

async function use(dataType, protocol) {
  const client = await GlideClient.createClient({
    addresses, protocol, requestTimeout: 30000, advancedConfiguration: { connectionTimeout: 30000 },
  });
  const field = (alias, type, more) => ({ name: dataType === 'JSON' ? `$.${alias}` : alias, alias, type, ...more });
  const attributes = { algorithm: 'HNSW', type: 'FLOAT32', distanceMetric: 'COSINE', dimensions: DIMENSIONS };
  await GlideFt.create(client, 'tools', [field('name', 'TAG'), field('text', 'TEXT'), field('kind', 'TAG'),
    field('price', 'NUMERIC'), field('vector', 'VECTOR', { attributes })], { dataType, prefixes: ['tool:'] });
  for (const tool of TOOLS) {
    const key = `tool:${tool.name}`;
    if (dataType === 'JSON') await GlideJson.set(client, key, '$', JSON.stringify({ ...tool, vector: embed(tool.text) }));
    else await client.hset(key, { ...tool, price: String(tool.price), vector: blob(tool.text) });
  }
  const names = async (query, options) => {
    const [, hits] = await GlideFt.search(client, 'tools', query, { returnFields: [{ fieldIdentifier: 'name' }], ...options });
    return hits.map(({ value }) => objectOf(value).name);
  };
  const groups = await GlideFt.aggregate(client, 'tools', '*', {
    clauses: [{ type: 'GROUPBY', properties: ['@kind'], reducers: [{ function: 'SUM', args: ['@price'], name: 'sum' }] }],
  });
  const seen = {
    text: (await names('cutting')).sort().reverse(),
    filter: await names('@kind:{hand\\-tool} @price:[0 10]'),
    // GLIDE sends this query without a dialect.
    nearest: await names('*=>[KNN 2 @vector $query]', { params: [{ key: 'query', value: blob('wooden boards') }] }),
    sums: Object.fromEntries(groups.map(objectOf).map(({ kind, sum }) => [kind, Number(sum)])),
    documents: Number((await GlideFt.info(client, 'tools')).num_docs),
    indexes: await GlideFt.list(client),
  };
  await GlideFt.dropindex(client, 'tools');
  await client.del(TOOLS.map(({ name }) => `tool:${name}`));
  return seen;
}

const { RESP2, RESP3 } = ProtocolVersion;
report(async () => [await use('HASH', RESP2), await use('HASH', RESP3), await use('JSON', RESP2), await use('JSON', RESP3)]);
