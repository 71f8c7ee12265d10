// turns.mjs ADDRESS…: sends POST requests to shop.example.com and to port 8080 of each address, one after the other and
// each on a new connection, until the file "stop" exists. Prints how often it got each answer.
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import { setTimeout } from "node:timers/promises";

const name = "shop.example.com";
const ca = fs.readFileSync("root.crt");
const answers = { site: {}, port: {} };

async function post(client, options) {
  const request = client.request({ ...options, method: "POST", agent: false, timeout: 5_000 });
  request.on("timeout", () => request.destroy()).end("row");
  const [reply] = await once(request, "response");
  const [word] = (await reply.toArray()).join("").split(" ");
  return reply.statusCode === 200 ? word : `status ${reply.statusCode}`;
}

async function load(counts, client, options) {
  while (!fs.existsSync("stop")) {
    const answer = await post(client, options).catch(String);
    counts[answer] = (counts[answer] ?? 0) + 1;
    await setTimeout(20);
  }
}

await Promise.all(
  process.argv
    .slice(2)
    .flatMap((host) => [
      load(answers.site, https, { host, ca, servername: name, headers: { Host: name } }),
      load(answers.port, http, { host, port: 8080 }),
    ]),
);
console.log(JSON.stringify(answers));
