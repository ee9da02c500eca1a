// Feeds in lists (ioredis) and tags in sets (GLIDE). Arguments: feeds or tags, then ports of the nodes. What it is asked
// and answers is said in ../python/traffic.py; `lost` is what contradicts what was just written.
'use strict';

const readline = require('readline');

const WRITERS = 4;
const FEED = 100; // entries that a feed keeps
const ARTICLES = 2000; // that keep their tags

const makers = {
  // Each entry is a number, the newest one first.
  async feeds(ports) {
    const { Cluster } = require('ioredis');
    const client = new Cluster(ports.map((port) => ({ host: '127.0.0.1', port })));
    client.on('error', () => {}); // said to the commands, too
    return async (index, number) => {
      const key = `feed:${index}`;
      await client.lpush(key, number);
      await client.ltrim(key, 0, FEED - 1);
      const feed = (await client.lrange(key, 0, -1)).map(Number);
      const inOrder = feed.every((entry, at) => at === 0 || entry < feed[at - 1]);
      const whole = feed.length === FEED || (number < 2 * FEED && feed.length < FEED);
      return feed[0] === number && inOrder && whole ? '' : `${key} after ${number}: ${feed}`;
    };
  },
  // Numbers are tagged by what divides them.
  async tags(ports) {
    const { GlideClusterClient } = require('@valkey/valkey-glide');
    const client = await GlideClusterClient.createClient({
      addresses: ports.map((port) => ({ host: '127.0.0.1', port })),
      requestTimeout: 10000,
    });
    return async (index, number) => {
      const tags = [2, 3].map((divisor) => [divisor, `{tags:${index}}:${divisor}`]);
      for (const [divisor, key] of tags) {
        if (number % divisor === 0) await client.sadd(key, [String(number)]);
        await client.srem(key, [String(number - ARTICLES)]);
      }
      const both = [...(await client.sinter(tags.map(([, key]) => key)))].map(Number);
      const right = both.every((one) => one % 6 === 0 && one <= number) && (number % 6 !== 0 || both.includes(number));
      return right ? '' : `tags ${index} after ${number}: ${both}`;
    };
  },
};

const state = { written: new Array(WRITERS).fill(0), errors: 0, words: [], lost: [] };

async function work(round, index) {
  for (let number = 1; ; number++) {
    await new Promise((resolve) => setTimeout(resolve, 2));
    try {
      const wrong = await round(index, number);
      if (wrong) state.lost.push(wrong);
      state.written[index]++;
    } catch (error) {
      state.errors++;
      if (state.words.length < 100) state.words.push(String(error && error.message ? error.message : error));
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
}

async function main() {
  const round = await makers[process.argv[2]](process.argv.slice(3).map(Number));
  for (let index = 0; index < WRITERS; index++) work(round, index);
  const lines = readline.createInterface({ input: process.stdin });
  lines.on('line', () => process.stdout.write(JSON.stringify(state) + '\n'));
  lines.on('close', () => process.exit(0));
}

main().catch((error) => {
  process.stderr.write(`${error && error.stack ? error.stack : error}\n`, () => process.exit(1));
});
