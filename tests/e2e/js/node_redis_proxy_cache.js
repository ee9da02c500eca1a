// A standalone node-redis client with a cache. Argument: a proxy-port. For each input line "KEY VALUE", it waits until
// its cache answers GET KEY with that value, and prints the last value that the cache has given.
'use strict';

const readline = require('node:readline');
const { setTimeout: pause } = require('node:timers/promises');
const { BasicClientSideCache, createClient } = require('redis');
const { main } = require('./keys');

const PATIENCE_MS = 30000;

main(async ([port]) => {
  const cache = new BasicClientSideCache({ ttl: 0 });
  // A reconnection would empty the cache, and thereby hide a missing invalidation.
  const socket = { host: '127.0.0.1', port, reconnectStrategy: false };
  const client = await createClient({ socket, RESP: 3, clientSideCache: cache }).connect();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [key, wanted] = line.split(' ');
    let cached = null;
    for (const end = Date.now() + PATIENCE_MS; cached !== wanted && Date.now() < end; await pause(10)) {
      const hits = cache.stats().hitCount;
      const value = await client.get(key);
      if (cache.stats().hitCount > hits) cached = value;
    }
    console.log(cached);
  }
  return 'done';
});
