// The documents of the search drivers, and an embedding that needs no model.
'use strict';

const { createRequire } = require('module');
const { addresses } = require('../js/driver');

const TOOLS = require('./tools.json');
const WORDS = [...new Set(TOOLS.flatMap(({ text }) => text.split(' ')))];

// Each known word is one dimension.
const embed = (text) => WORDS.map((word) => Number(text.split(' ').includes(word)));
const blob = (text) => Buffer.from(Float32Array.from(embed(text)).buffer);

// Connects with the version of node-redis that the library depends on.
const clientOf = (library) => createRequire(require.resolve(library))('redis').createClient({ socket: addresses[0] }).connect();

module.exports = { DIMENSIONS: WORDS.length, TOOLS, blob, clientOf, embed };
