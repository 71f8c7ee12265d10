// client.mjs ADDRESS…: sends POST requests for shop.example.com until the file "stop" exists, half of them on connections
// that stay open, and GET requests on such connections. It also holds a WebSocket and a stream. Prints how often it got each answer, and the serial numbers.
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import { setTimeout } from "node:timers/promises";

const addresses = process.argv.slice(2);
const ca = fs.readFileSync("root.crt");
const name = { servername: "shop.example.com", ca };
const headers = { Host: "shop.example.com" };
const answers = {};
const serials = new Set();
const count = (text) => (answers[text] = (answers[text] ?? 0) + 1);

async function send(method, host, agent) {
  const request = https.request({ ...name, host, agent, headers, method });
  request.end(method === "POST" ? "row" : undefined);
  const [reply] = await once(request, "response");
  const { serialNumber } = reply.socket.getPeerCertificate();
  if (serialNumber) serials.add(serialNumber);
  return `${reply.statusCode} ${(await reply.toArray()).join("").split(" ")[0]}`;
}

async function load(method, keepAlive) {
  const agent = new https.Agent({ keepAlive, maxCachedSessions: 0 });
  for (let turn = 0; !fs.existsSync("stop"); turn++) {
    count(await send(method, addresses[turn % addresses.length], agent).catch(String));
    await setTimeout(20);
  }
}

const held = { ...name, host: addresses[0], agent: false, path: "/api/hold" };
const watch = (what) => (source) =>
  source
    .on("error", () => {})
    .on("close", () => count(`${what} closed`))
    .resume();
const upgrade = { ...headers, Connection: "Upgrade", Upgrade: "websocket" };
https
  .get({ ...held, headers: upgrade })
  .on("upgrade", (_, socket) => count("WebSocket") && watch("WebSocket")(socket));
https.get({ ...held, headers }, (reply) => count("stream") && watch("stream")(reply));

await Promise.all([load("POST", true), load("POST", false), load("GET", true)]);
console.log(JSON.stringify({ answers, serials: [...serials] }));
process.exit();
