// visitors.mjs NAME CA LOGIN FIRST ADDRESS…: reads a page and posts uploads, numbered from FIRST, at each address until its input ends.
// Prints "ready" after the first answers, and at the end JSON with what was answered and what has failed.
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import { setTimeout } from "node:timers/promises";

const READ_PAUSE_MS = 200;
const UPLOAD_PAUSE_MS = 2_000;
/** Longer than the proxy holds a request, so that a busy machine fails none. */
const ANSWER_MS = 90_000;

const [name, caFile, auth, first, ...addresses] = process.argv.slice(2);
const ca = fs.readFileSync(caFile);
const site = { servername: name, headers: { Host: name }, ca, auth };
const result = { pages: 0, uploads: [], failures: [] };
const leaving = new AbortController();
let next = Number(first);

/** Resolves to whether the answer is the `expected` one, and records it otherwise. */
async function ask(host, method, path, body, expected) {
  const request = https.request({ ...site, host, method, path, timeout: ANSWER_MS });
  request.on("timeout", () => request.destroy(new Error("no answer"))).on("error", () => {});
  try {
    const [reply] = await once(request.end(body), "response");
    const text = (await reply.toArray()).join("");
    if (reply.statusCode === 200 && expected.test(text)) return true;
    throw new Error(`status ${reply.statusCode}, ${JSON.stringify(text)}`);
  } catch (error) {
    result.failures.push(`${new Date().toISOString()} ${method} ${host}${path}: ${error.message}`);
    return false;
  }
}

async function read(host) {
  if (await ask(host, "GET", "/motd.txt", undefined, /\S/)) result.pages++;
}

async function upload(host) {
  const n = next++;
  if (await ask(host, "POST", `/cgi-bin/files?${n}`, `upload ${n}\n`, /^stored\n$/))
    result.uploads.push(n);
}

async function repeat(action, host, pauseMs) {
  while (!leaving.signal.aborted) {
    await setTimeout(pauseMs);
    await action(host);
  }
}

process.stdin.on("end", () => leaving.abort()).resume();
await Promise.all(addresses.flatMap((host) => [read(host), upload(host)]));
console.log("ready");
await Promise.all(
  addresses.flatMap((host) => [
    repeat(read, host, READ_PAUSE_MS),
    repeat(upload, host, UPLOAD_PAUSE_MS),
  ]),
);
console.log(JSON.stringify(result));
