// ioredis, node-redis or GLIDE as a writer; see ops/benchmarks/library_writers.py.
'use strict';

const { setTimeout: pause } = require('timers/promises');

const [library, mode, settings, ...ports] = process.argv.slice(2);
const tuned = settings === 'tuned';
const addresses = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const name = 'mymaster';
const timeout = 500;
// socketTimeout also closes idle connections. While it reconnects to a node, node-redis does not look for another.
const nodeRedisOptions = {
  pingInterval: timeout / 5, socket: { connectTimeout: timeout, socketTimeout: timeout, reconnectStrategy: false },
};

const report = (error) => console.error(String(error));

// For libraries that do not reload the slot map by themselves. `open` returns a promise of a connected client.
function replaceOnError(open, close) {
  let opening = null;
  return {
    async incr(key) {
      try {
        opening ??= open();
        return await (await opening).incr(key);
      } catch (error) {
        opening.then(close).catch(() => {});
        opening = null;
        addresses.push(addresses.shift());
        throw error;
      }
    },
  };
}

const clients = {
  'ioredis standalone'() {
    const { Redis } = require('ioredis');
    return new Redis(addresses[0]).on('error', report);
  },
  'node-redis standalone'() {
    const { createClient } = require('redis');
    return createClient({ socket: addresses[0] }).on('error', report).connect();
  },
  'ioredis cluster'() {
    const { Cluster } = require('ioredis');
    const options = { slotsRefreshTimeout: timeout, redisOptions: { connectTimeout: timeout, socketTimeout: timeout } };
    return new Cluster(addresses, tuned ? options : {}).on('error', report);
  },
  'ioredis sentinel'() {
    const { Redis } = require('ioredis');
    const options = {
      connectTimeout: timeout, socketTimeout: timeout, sentinelCommandTimeout: timeout, retryStrategy: () => 100,
    };
    return new Redis({ name, sentinels: addresses, ...(tuned && options) }).on('error', report);
  },
  'node-redis cluster'() {
    const { createCluster } = require('redis');
    const open = (options) => createCluster({ rootNodes: addresses.map((socket) => ({ socket })), ...options })
      .on('error', report).connect();
    const options = { defaults: nodeRedisOptions, minimizeConnections: true };
    return tuned ? replaceOnError(() => open(options), (old) => old.destroy()) : open();
  },
  'node-redis sentinel'() {
    const { createSentinel } = require('redis');
    const options = { nodeClientOptions: nodeRedisOptions, sentinelClientOptions: nodeRedisOptions };
    return createSentinel({ name, sentinelRootNodes: addresses, ...(tuned && options) }).on('error', report).connect();
  },
  'GLIDE cluster'() {
    const { GlideClusterClient, Logger } = require('@valkey/valkey-glide');
    Logger.init('off'); // It logs to standard output.
    const open = (options) => GlideClusterClient.createClient({ addresses, ...options });
    const options = { requestTimeout: timeout, advancedConfiguration: { connectionTimeout: timeout } };
    return tuned ? replaceOnError(() => open(options), (old) => old.close()) : open();
  },
};

async function main() {
  const client = await clients[`${library} ${mode}`]();
  for (;;) {
    await client.incr(`{b}${process.pid}`).then((count) => console.log(`written ${count}`), report);
    await pause(50);
  }
}

main();
