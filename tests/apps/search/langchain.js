// LangChain.js uses the node as a vector store. The library stores only hashes.
'use strict';

const { RedisVectorStore } = require('@langchain/redis');
const { report } = require('../js/driver');
const { TOOLS, clientOf, embed } = require('./catalog');

report(async () => {
  const redisClient = await clientOf('@langchain/redis');
  const model = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };
  const store = new RedisVectorStore(model, { redisClient, indexName: 'tools' });
  // The library numbers each new key by num_docs, so a count that lags would overwrite a document.
  for (const { name, text } of TOOLS) await store.addDocuments([{ pageContent: text, metadata: { name } }]);
  const names = (documents) => documents.map(({ metadata }) => metadata.name);
  const seen = {
    documents: await redisClient.dbSize(),
    nearest: names(await store.asRetriever(2).invoke('wooden boards')),
    filtered: names(await store.similaritySearch('wooden boards', 2, '*trowel*')),
  };
  await store.delete({ ids: ['0'] });
  seen.afterDelete = names(await store.similaritySearch('wooden boards', 1));
  await store.delete({ deleteAll: true });
  return seen;
});
