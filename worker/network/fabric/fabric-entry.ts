/**
 * Entry point of `skep-fabric`: the node's DNS server and the Docker Engine's network driver (README.md). It serves the
 * fabric, the network namespace with the node's overlays. systemd starts it with its socket; otherwise swarmd does, and
 * it outlives swarmd.
 */
import { existsSync, mkdirSync, openSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HANG_NOTES } from "../../../contract/default-paths.ts";
import { every, systemClock as clock } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/errors.ts";
import { LOG_FILE_CHECK_MS, rotateLogFile } from "../../../lib/log-file.ts";
import { openLog } from "../../../lib/log.ts";
import { errorsFileOf } from "../pause-process.ts";
import { systemRandom as random } from "../../../lib/random.ts";
import { SystemdWatchdog } from "../../../lib/systemd-watchdog.ts";
import { ENGINE_MAX_MS } from "./driver.ts";
import { openFabricProcess, type FabricProcess } from "./fabric-process.ts";
import { serveRequest } from "./fabric-server.ts";
import { CALL_PREFIX, SOCKET_NAME } from "./protocol.ts";

/** Time between two checks whether the process is still needed, milliseconds. */
const CHECK_MS = 2_000;
/** Time without overlays, requests and a swarmd after which it ends, milliseconds. */
const IDLE_MS = 30_000;
/** Maximum wait for calls in flight at shutdown, milliseconds. */
const EXIT_MAX_MS = 5_000;
/** The first descriptor that systemd passes, see sd_listen_fds(3). */
const ACTIVATED_FD = 3;

const { values: flags } = parseArgs({
  options: {
    dir: { type: "string", default: "/var/lib/skep-fabric" },
    namespace: { type: "string", default: "" },
    "user-namespace": { type: "string", default: "0" },
  },
});
const { dir } = flags;
const log = openLog({ format: "text" });
const isActivated = process.env["LISTEN_PID"] === `${process.pid}`;
/** Requests in flight, requests that wait for this process to exit, and the arrival time of the last one. */
const requests = { open: 0, waiting: 0, lastMs: clock.monotonic() };
let isExiting = false;

SystemdWatchdog.start(process, HANG_NOTES["skep-fabric"], { clock, log });
mkdirSync(dir, { recursive: true, mode: 0o700 });
every(
  clock,
  LOG_FILE_CHECK_MS,
  () => void rotateLogFile(errorsFileOf(process.execPath, dir), process.stderr.fd),
);
const options = { dir, file: flags.namespace, userNamespace: Number(flags["user-namespace"]) };
const server = createServer({ requestTimeout: 0 });
let fabric: FabricProcess;
void openFabricProcess(options, { clock, random, log, exit }).then(serve, (error: unknown) => {
  log.error({ reason: messageOf(error) }, "the network namespace of the overlays cannot be opened");
  process.exit(1);
});

function serve(opened: FabricProcess): void {
  fabric = opened;
  server.on("request", (request, response) => {
    requests.lastMs = clock.monotonic();
    const kind = request.url === `${CALL_PREFIX}wait` ? "waiting" : "open";
    requests[kind]++;
    response.once("close", () => {
      requests[kind]--;
      if (isExiting) exitWhenDone();
    });
    void serveRequest(request, response, fabric);
  });
  if (isActivated) server.listen({ fd: ACTIVATED_FD });
  else {
    rmSync(join(dir, SOCKET_NAME), { force: true });
    // The path of a socket is limited to 107 bytes, which that of the directory may exceed.
    server.listen(`/proc/self/fd/${openSync(dir, "r")}/${SOCKET_NAME}`);
  }

  process.on("exit", () => fabric.save());
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, exit);
  every(clock, CHECK_MS, () => {
    exitIfUnneeded().catch((error: unknown) =>
      log.warn({ reason: messageOf(error) }, "the overlays' namespace cannot be checked"),
    );
  });
  every(clock, ENGINE_MAX_MS, () => {
    fabric.driver
      .sweep()
      .catch((error: unknown) =>
        log.warn({ reason: messageOf(error) }, "the links of ended containers cannot be deleted"),
      );
  });
}

function exit(): void {
  if (isExiting) return;
  isExiting = true;
  server.close();
  clock.after(EXIT_MAX_MS, () => process.exit(0));
  // A connection that was just accepted has not delivered its request yet.
  setImmediate(exitWhenDone);
}

function exitWhenDone(): void {
  if (requests.open === 0)
    void fabric.driver.settled().then(() => requests.open === 0 && process.exit(0));
}

/**
 * A missing directory means the node is gone. If the pause process, which keeps the fabric's namespace alive, is gone,
 * the next `skep-fabric` creates a new fabric.
 */
async function exitIfUnneeded(): Promise<void> {
  // A waiting swarmd may still be setting up its first overlay, and will stop this process itself.
  const isQuiet = (): boolean =>
    requests.waiting === 0 && clock.monotonic() - requests.lastMs > IDLE_MS;
  const isOver =
    !existsSync(dir) || !fabric.isKept() || (isQuiet() && (await fabric.isIdle()) && isQuiet());
  if (isOver && !isExiting) await fabric.calls.exit({ removes: fabric.isKept() });
}
