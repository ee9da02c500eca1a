// LangChain.js adds a document and searches for all of them, forever. Each round prints `ok` or its error.
'use strict';

const assert = require('assert');
const { setTimeout: pause } = require('timers/promises');
const { RedisVectorStore } = require('@langchain/redis');
const { clientOf } = require('./catalog');

const FIRST_DOCUMENTS = 40;
// The text of a document is its number, which is also its position on a line.
const embed = (text) => [Number(text), 1];

async function main() {
  const redisClient = await clientOf('@langchain/redis');
  const model = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };
  const store = new RedisVectorStore(model, {
    redisClient, indexName: 'notes', indexOptions: { ALGORITHM: 'FLAT', DISTANCE_METRIC: 'L2' } });
  const numbers = (count) => Array.from({ length: count }, (_, number) => String(number));
  // The library numbers new keys by num_docs, so a count that is too low would overwrite a document.
  const add = (texts) => store.addDocuments(texts.map((pageContent) => ({ pageContent, metadata: {} })));
  await add(numbers(FIRST_DOCUMENTS));
  for (let count = FIRST_DOCUMENTS, failed = false; ; await pause(20)) {
    try {
      // A write that has failed may still have taken effect.
      if (!failed || !(await redisClient.exists(`doc:notes:${count}`))) await add([String(count)]);
      assert.strictEqual(await redisClient.hGet(`doc:notes:${count}`, 'content'), String(count));
      count += 1;
      const found = await store.similaritySearch('0', count + 10);
      assert.deepStrictEqual(found.map(({ pageContent }) => pageContent), numbers(count));
      failed = false;
      console.log('ok');
    } catch (error) {
      failed = true;
      console.log(JSON.stringify(`${error} ${error.replies ?? ''}`));
    }
  }
}

main();
