// Redis OM stores objects as hashes and as JSON documents, and finds them by every type of field.
'use strict';

const { Repository, Schema } = require('redis-om');
const { report } = require('../js/driver');
const { TOOLS, clientOf } = require('./catalog');

const FIELDS = {
  name: { type: 'string' }, text: { type: 'text' }, kind: { type: 'string' }, price: { type: 'number', sortable: true },
  cheap: { type: 'boolean' }, depot: { type: 'point' }, words: { type: 'string[]' }, added: { type: 'date' },
};

async function use(dataStructure) {
  const tools = new Repository(new Schema('tool', FIELDS, { dataStructure }), await clientOf('redis-om'));
  // This first drops the index, and recognizes a missing one by the exact text of the error.
  await tools.createIndex();
  for (const [i, tool] of TOOLS.entries()) {
    await tools.save(tool.name, { ...tool, cheap: tool.price < 10, depot: { longitude: 10 + i, latitude: 50 },
      words: tool.text.split(' '), added: new Date(Date.UTC(2020 + i, 0)) });
  }
  const where = (field) => tools.search().where(field);
  const names = async (search) => (await search.sortAscending('price').return.all({ pageSize: 1 })).map(({ name }) => name);
  const seen = {
    text: await names(where('text').matches('cutting')),
    phrase: await names(where('text').matchesExactly('wooden beams')),
    filter: await names(where('kind').equals('hand-tool').and('price').is.not.greaterThan(10)),
    either: await names(where('cheap').is.true().or('words').contains('steel')),
    near: await names(where('depot').inRadius((circle) => circle.origin(11, 50).radius(5).miles)),
    recent: await names(where('added').after(new Date(Date.UTC(2022, 5)))),
    dearest: (await tools.search().return.max('price')).name,
  };
  await tools.remove(TOOLS.map(({ name }) => name));
  seen.left = await tools.search().return.count();
  await tools.dropIndex();
  return seen;
}

report(async () => [await use('HASH'), await use('JSON')]);
