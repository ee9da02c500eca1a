// The Bull and BullMQ applications of url_queues.py. The first argument is `bull` or `bullmq`. With further arguments,
// this is a worker for those queues, and otherwise the producer.
'use strict';

const fs = require('fs');
const readline = require('readline');

const [name, ...served] = process.argv.slice(2);
const url = process.env.REDIS_URL;
const library = require(name);

// Both libraries use the key prefix `bull`, so their queues need different names.
const own = (queue) => `${name}-${queue}`;
const logErrors = (emitter) => emitter.on('error', (error) => console.error(error.message));

async function perform(job) {
  fs.appendFileSync(process.env.JOURNAL, `ran ${job.data.job}\n`);
}

function open(queue) {
  return logErrors(name === 'bull' ? new library(own(queue), url) : new library.Queue(own(queue), { connection: { url } }));
}

function work(queue) {
  if (name === 'bull') open(queue).process('perform', perform);
  else logErrors(new library.Worker(own(queue), perform, { connection: { url } }));
}

async function produce() {
  const queues = {};
  for await (const job of readline.createInterface({ input: process.stdin })) {
    const [queue] = job.split('-');
    try {
      await (queues[queue] ??= open(queue)).add('perform', { job });
      console.log('ok');
    } catch (error) {
      console.log(JSON.stringify(error.message));
    }
  }
}

if (served.length) served.forEach(work);
else produce();
