// The load of `ops/bench scripts --only queue`: jobs through bee-queue with its defaults. Arguments: a port, and how
// many jobs. The producer keeps WINDOW jobs on their way, and hears each result.
'use strict';

const assert = require('assert');
const Queue = require('bee-queue');

const WINDOW = 256;
const CONCURRENCY = 16;

async function main(port, jobs) {
  const queue = await new Queue('{jobs}', { redis: { host: '127.0.0.1', port } }).ready();
  let [added, done, sum] = [0, 0, 0];
  const add = () => queue.createJob({ number: ++added }).save();
  queue.process(CONCURRENCY, async (job) => job.data.number);
  queue.on('job succeeded', (id, result) => {
    sum += result;
    if (added < jobs) add();
    if (++done < jobs) return;
    assert.strictEqual(sum, (jobs * (jobs + 1)) / 2);
    process.exit(0);
  });
  while (added < Math.min(WINDOW, jobs)) add();
}

main(...process.argv.slice(2).map(Number));
