// The Bloom filter interface of node-redis on a cluster, in RESP2 and RESP3. Arguments: the ports.
'use strict';

const { deepEqual } = require('node:assert');
const { RESP_TYPES, createCluster } = require('redis');
const { main } = require('./keys');

main(async (ports) => {
  for (const RESP of [2, 3]) {
    const cluster = createCluster({ rootNodes: ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })), RESP });
    await cluster.connect();
    const { bf } = cluster;
    const [key, copy] = [`js-filter-${RESP}`, `js-filter-copy-${RESP}`];
    deepEqual(await bf.reserve(key, 0.001, 2, { EXPANSION: 4 }), 'OK');
    deepEqual([await bf.add(key, 'a'), await bf.exists(key, 'z')], [true, false]);
    deepEqual(await bf.mAdd(key, ['a', 'b']), [false, true]);
    deepEqual(await bf.insert(key, ['c'], { NOCREATE: true }), [true]);
    deepEqual([await bf.card(key), (await bf.info(key)).Capacity], [3, 10]);
    const owner = await cluster.nodeClient(cluster.slots[await cluster.clusterKeySlot(key)].master);
    const binary = owner.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
    for (let part = await binary.bf.scanDump(key, 0); part.iterator; part = await binary.bf.scanDump(key, part.iterator)) {
      await bf.loadChunk(copy, part.iterator, part.chunk);
    }
    deepEqual(await bf.mExists(copy, ['a', 'c', 'z']), [true, true, false]);
  }
  return 'passed';
});
