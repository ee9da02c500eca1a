// Sends a pipeline of reads and a write when a line arrives on standard input, and prints the error codes. Argument: the
// port of a cluster node.
'use strict';

const { once } = require('events');
const Redis = require('ioredis');
const { main } = require('./keys');

main(async ([port]) => {
  const client = new Redis.Cluster([{ host: '127.0.0.1', port }], { slotsRefreshTimeout: 30000 });
  await client.exists('b');
  process.stdout.write('ready\n');
  await once(process.stdin, 'data');
  const replies = await client.pipeline().get('b').incr('{b}count').get('b').exec();
  return replies.map(([error]) => error && error.message.split(' ')[0]);
});
