/** A process that resumes paused containers when swarmd cannot: it has died, or it hangs. */
import { once } from "node:events";
import type { Socket } from "node:net";
import type { Cancel } from "../../../lib/clock.ts";
import { spawn } from "../../../lib/spawn.ts";
import { nodeCommand } from "../../../lib/node-command.ts";

/** How much longer than the limit of a pause it leaves to swarmd. */
const PATIENCE_MS = 5_000;
/** A request to pause that swarmd has sent just before its death must reach the engine first. */
const SETTLE_MS = 500;
const REQUEST_MS_MAX = 60_000;

/**
 * The watchdog's script. The end of its input means that swarmd has exited. It deletes `note`, the file that lists the
 * paused containers, only if it has resumed them all; otherwise the next swarmd does.
 */
const PROGRAM = `
const fs = require("node:fs");
const http = require("node:http");
const [host, note, limitMs] = process.argv.slice(1);
const url = new URL(host);
const engine = url.protocol === "unix:" ? { socketPath: url.pathname } : { host: url.hostname, port: url.port || 2375 };
const unpause = (id) => new Promise((resolve) => {
  const request = { ...engine, method: "POST", path: "/containers/" + id + "/unpause" };
  http.request(request, (reply) => resolve(reply.statusCode === 204)).on("error", () => resolve(false)).end();
});
async function resume() {
  setTimeout(process.exit, ${REQUEST_MS_MAX});
  const { containerIds } = JSON.parse(fs.readFileSync(note, "utf8"));
  if ((await Promise.all(containerIds.map(unpause))).every(Boolean)) fs.rmSync(note);
}
const act = () => resume().finally(process.exit);
setTimeout(act, Number(limitMs) + ${PATIENCE_MS});
process.stdin.resume().on("close", () => setTimeout(act, ${SETTLE_MS}));
`;

/** Starts the watchdog for the containers in the file `note`. Returns the function that ends it. */
export async function startWatchdog(
  dockerHost: string,
  note: string,
  limitMs: number,
): Promise<Cancel> {
  const [node, ...args] = nodeCommand("-e", PROGRAM, dockerHost, note, String(limitMs));
  const child = spawn(node, args, {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
    env: {},
  });
  await once(child, "spawn");
  child.unref();
  (child.stdin as Socket).unref();
  return () => void child.kill("SIGKILL");
}
