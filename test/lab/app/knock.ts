/**
 * Keeps sending requests to each of some servers, one at a time: `node knock.ts etcd|web HOST:PORT…`. For etcd, each
 * writes a new key. It prints a line for each, and ends with its standard input.
 */
import http from "node:http";
import { setTimeout } from "node:timers/promises";
import { systemClock } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/errors.ts";

/** A request and its result. */
export interface Knock {
  readonly target: string;
  readonly key: string;
  /** Milliseconds since the epoch. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Empty if it has succeeded. */
  readonly error: string;
}

const PAUSE_MS = 100;
const ANSWER_MS = 10_000;
const [kind, ...targets] = process.argv.slice(2);

/** Each request has a new connection. Resolves to its error. */
function send(target: string, key: string): Promise<string> {
  const isPut = kind === "etcd";
  const options = { method: isPut ? "POST" : "GET", agent: false, timeout: ANSWER_MS };
  return new Promise((resolve) => {
    const request = http.request(
      `http://${target}/${isPut ? "v3/kv/put" : ""}`,
      options,
      (reply) => {
        reply.on("error", (error) => resolve(messageOf(error)));
        reply
          .resume()
          .on("end", () => resolve(reply.statusCode === 200 ? "" : `${reply.statusCode}`));
      },
    );
    request.on("timeout", () => request.destroy(new Error("timeout")));
    request.on("error", (error) => resolve(messageOf(error)));
    request.end(isPut ? JSON.stringify({ key: btoa(key) }) : undefined);
  });
}

async function keepKnocking(target: string): Promise<void> {
  for (let n = 0; !process.stdin.readableEnded; n++) {
    const key = `written/${target}/${n}`;
    const fromMs = systemClock.now();
    const error = await send(target, key);
    const knock: Knock = { target, key, fromMs, toMs: systemClock.now(), error };
    process.stdout.write(`${JSON.stringify(knock)}\n`);
    await setTimeout(PAUSE_MS);
  }
}

process.stdin.resume();
await Promise.all(targets.map(keepKnocking));
