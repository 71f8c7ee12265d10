/** Pings a daemon from a separate thread, because building and reading large bodies keeps the main thread busy. */
import { parentPort, workerData } from "node:worker_threads";
import { sleep, systemClock } from "../../lib/clock.ts";
import { mainThreadSeconds } from "../cpu-time.ts";
import { HttpClient } from "../writes/http-client.ts";

const EVERY_MS = 5;

const { socketPath, pid } = workerData as { readonly socketPath: string; readonly pid: number };
const client = new HttpClient(socketPath, 1);
const { signal } = new AbortController();
/** Whether a message has requested the maximum CPU time between two replies, in ms, since the last message. */
let isAsked = false;
parentPort?.on("message", () => (isAsked = true));
for (let longest = 0, before = mainThreadSeconds(pid); ;) {
  await client.call("GET", "/_ping");
  const now = mainThreadSeconds(pid);
  longest = Math.max(longest, now - before);
  before = now;
  if (isAsked) {
    parentPort?.postMessage(longest * 1000);
    [longest, isAsked] = [0, false];
  }
  await sleep(systemClock, EVERY_MS, signal);
}
