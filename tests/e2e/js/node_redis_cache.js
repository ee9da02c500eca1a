// The client-side cache of node-redis must follow a key through a write, a migration and a failover.
// Arguments: ports of the key's owner, of another primary, and of that one's replica.
'use strict';

const { setTimeout: pause } = require('node:timers/promises');
const { BasicPooledClientSideCache, createClient, createCluster } = require('redis');
const { main } = require('./keys');

const KEY = '{ccg}cached';
const PATIENCE_MS = 30000;

async function until(condition) {
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; await pause(20)) {
    if (await condition().catch(() => false)) return true;
  }
  return false;
}

main(async (ports) => {
  const urls = ports.map((port) => ({ url: `redis://127.0.0.1:${port}` }));
  const [source, target, replica] = await Promise.all(urls.map((url) => createClient(url).connect()));
  const cache = new BasicPooledClientSideCache({ ttl: 0 });
  const cluster = createCluster({ rootNodes: urls, RESP: 3, clientSideCache: cache });
  cluster.on('error', () => {});
  await cluster.connect();

  const slot = String(await source.clusterKeySlot(KEY));
  const targetId = await target.clusterMyId();
  const steps = [
    ['written', source, async () => {}],
    ['migrated', target, () => source.sendCommand(['CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', targetId])],
    ['failed over', replica, () => replica.clusterFailover()],
  ];
  const fresh = [];
  let cached = true;
  for (const [name, owner, change] of steps) {
    const hits = cache.stats().hitCount;
    cached &&= await until(async () => {
      await cluster.get(KEY);
      return cache.stats().hitCount > hits;
    });
    await change();
    // The write bypasses the caching client, which learns of it only through invalidation.
    await until(() => owner.set(KEY, name));
    if (await until(async () => (await cluster.get(KEY)) === name)) fresh.push(name);
  }
  return { fresh, cached };
});
