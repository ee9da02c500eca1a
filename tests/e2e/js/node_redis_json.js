// The JSON interface of node-redis, through its cluster client. Arguments: ports of the nodes.
'use strict';

const { deepEqual } = require('assert');
const { createCluster } = require('redis');
const { main } = require('./keys');

main(async (ports) => {
  const client = createCluster({ rootNodes: ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })) });
  await client.connect();
  const [json, key, other] = [client.json, '{js}a', '{js}b'];
  deepEqual(await json.set(key, '$', { n: 1, s: 'é', on: true, list: [1] }), 'OK');
  deepEqual(await json.set(key, '$.n', 5, { NX: true }), null);
  deepEqual(await json.mSet([{ key: other, path: '$', value: { n: 7 } }, { key, path: '$.n', value: 2 }]), 'OK');
  deepEqual(await json.mGet([key, other, '{js}none'], '$.n'), [[2], [7], null]);
  deepEqual(await json.numIncrBy(key, '$.n', 0.5), [2.5]);
  deepEqual(await json.numMultBy(key, '$.n', 2), [5]);
  deepEqual(await json.strAppend(key, '!', { path: '$.s' }), [3]);
  deepEqual(await json.strLen(key, { path: '$.s' }), [3]);
  deepEqual(await json.toggle(key, '$.on'), [0]);
  deepEqual(await json.arrAppend(key, '$.list', 'x', { y: null }), [3]);
  deepEqual(await json.arrInsert(key, '$.list', 0, 0), [4]);
  deepEqual(await json.arrIndex(key, '$.list', 'x'), [2]);
  deepEqual(await json.arrPop(key, { path: '$.list' }), [{ y: null }]);
  deepEqual(await json.arrTrim(key, '$.list', 1, 2), [2]);
  deepEqual(await json.arrLen(key, { path: '$.list' }), [2]);
  deepEqual(await json.merge(key, '$', { on: null, o: { a: 1 } }), 'OK');
  deepEqual(await json.objKeys(key), ['n', 's', 'list', 'o']);
  deepEqual(await json.objLen(key, { path: '$.o' }), [1]);
  deepEqual(await json.type(key, { path: '$.o' }), ['object']);
  deepEqual(await json.clear(key, { path: '$.o' }), 1);
  deepEqual(await json.del(key, { path: '$.n' }), 1);
  deepEqual(await json.get(key), { s: 'é!', list: [1, 'x'], o: {} });
  deepEqual(await json.get(key, { path: ['$.s', '$.o'] }), { '$.s': ['é!'], '$.o': [{}] });
  deepEqual(await json.debugMemory(key) > 0, true);
  deepEqual(await json.forget(other), 1);
  await client.close();
  return { done: true };
});
