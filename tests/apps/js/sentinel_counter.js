// ioredis and node-redis in Sentinel mode: each increments a counter until the process is killed.
'use strict';

const { setTimeout: pause } = require('timers/promises');
const { Redis } = require('ioredis');
const { createSentinel } = require('redis');
const { addresses } = require('./driver');

const name = 'mymaster';
const password = 'secret';

async function count(key, client) {
  const report = (error) => console.error(key, String(error));
  client.on('error', report);
  await client.connect();
  for (;;) {
    await client.incr(key).catch(report);
    await pause(50);
  }
}

const options = { name, password, sentinelPassword: password, lazyConnect: true };
count('ioredis', new Redis({ ...options, sentinels: [...addresses] }));
const detecting = new Redis({ ...options, sentinels: [...addresses], failoverDetector: true });
detecting.on('end', () => detecting.connect().catch(console.error)); // as docs/sentinel.md advises
count('ioredis-events', detecting);
for (const RESP of [2, 3]) {
  count(`node-redis-${RESP}`, createSentinel({
    name, RESP, sentinelRootNodes: addresses, nodeClientOptions: { password }, sentinelClientOptions: { password },
  }));
}
