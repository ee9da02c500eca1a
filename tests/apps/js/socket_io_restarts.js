// @socket.io/redis-adapter through restarts. Each node has a Socket.IO server with one user. For each line on standard
// input, which names the node that is down or none, every other server sends numbered events to all users. The driver
// answers, once they have arrived, with how many each user is missing or has out of order.
'use strict';

const { once } = require('events');
const http = require('http');
const readline = require('readline');
const { createAdapter } = require('@socket.io/redis-adapter');
const { Redis } = require('ioredis');
const { Server } = require('socket.io');
const { io: connect } = require('socket.io-client');
const { addresses, listen, together, until } = require('./driver');

const EVENTS = 100;

async function serveOneUser(address) {
  const [publisher, subscriber] = [new Redis(address), new Redis(address)];
  for (const client of [publisher, subscriber]) client.on('error', () => {});
  const web = http.createServer();
  const server = new Server(web, { adapter: createAdapter(publisher, subscriber) });
  const site = { port: address.port, server, publisher, subscriber, heard: [] };
  const user = connect(await listen(web));
  user.on('news', (from, number) => site.heard.push([from, number]));
  await once(user, 'connect');
  return site;
}

async function round(sites) {
  await until(() => sites.every((site) => site.publisher.status === 'ready' && site.subscriber.status === 'ready'));
  // ioredis subscribes again by itself, before this command. No event is repeated.
  await Promise.all(sites.map((site) => site.subscriber.ping()));
  for (const site of sites) site.heard = [];
  for (let number = 0; number < EVENTS; number++) {
    for (const site of sites) site.server.emit('news', site.port, number);
  }
  const deadline = Date.now() + 20000;
  await until(() => Date.now() > deadline || sites.every((site) => site.heard.length >= EVENTS * sites.length));
  const wrong = (heard, port) => {
    const numbers = heard.filter(([from]) => from === port).map(([, number]) => number);
    return Math.abs(EVENTS - numbers.length) + numbers.filter((number, index) => number !== index).length;
  };
  return sites.map((site) => sites.reduce((sum, { port }) => sum + wrong(site.heard, port), 0));
}

async function main() {
  const sites = await together(addresses.length, (index) => serveOneUser(addresses[index]));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await round(sites.filter(({ port }) => port !== Number(line)))));
  }
  process.exit(0);
}

main();
