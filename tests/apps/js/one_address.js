// ioredis, connect-redis or rate-limiter-flexible with default settings; see test_one_address.py.
'use strict';

const { deepStrictEqual: same } = require('assert');
const { setTimeout: pause } = require('timers/promises');

const numbers = Array.from({ length: 20 }, (_, index) => index);

// Each returns a function that does one round.
const drivers = {
  async ioredis() {
    const { Redis } = require('ioredis');
    const client = new Redis();
    client.defineCommand('twice', { numberOfKeys: 1, lua: "return redis.call('INCRBY', KEYS[1], 2)" });
    return async (turn) => {
      const keys = numbers.map((number) => `io:${turn}:${number}`);
      await client.mset(keys.flatMap((key, number) => [key, number]));
      const replies = await client.pipeline(keys.map((key) => ['twice', key])).exec();
      for (const [error] of replies) if (error) throw error;
      same(await client.mget(keys), numbers.map((number) => String(number + 2)));
      same(await client.unlink(keys), 20);
    };
  },

  async sessions() {
    const { RedisStore } = require('connect-redis');
    const store = new RedisStore({ client: await require('redis').createClient().connect() });
    return async (turn) => {
      await store.clear();
      await Promise.all(numbers.map((visits) => store.set(`${turn}:${visits}`, { cookie: {}, visits })));
      same((await store.get(`${turn}:7`)).visits, 7);
      await store.destroy(`${turn}:19`);
      const visits = (await store.all()).filter(({ id }) => id.startsWith(`${turn}:`)).map((one) => one.visits);
      same(visits.sort((a, b) => a - b), numbers.slice(0, 19));
    };
  },

  async limiter() {
    const { Redis } = require('ioredis');
    const { RateLimiterRedis } = require('rate-limiter-flexible');
    const limiter = new RateLimiterRedis({ storeClient: new Redis(), points: 10, duration: 600 });
    return async (turn) => {
      const answers = await Promise.allSettled(numbers.map(() => limiter.consume(`user${turn}`)));
      for (const { reason } of answers) if (reason instanceof Error) throw reason;
      same(answers.filter(({ status }) => status === 'fulfilled').length, 10);
      await limiter.delete(`user${turn}`);
    };
  },
};

drivers[process.argv[2]]().then(async (round) => {
  for (let turn = 0; ; ++turn) {
    console.log(await round(turn).then(() => 'ok', (error) => JSON.stringify(String(error))));
    await pause(10);
  }
});
