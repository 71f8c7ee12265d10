/**
 * Tells the leader when the engine ends this node's tasks within ten minutes after swarmd has stopped, so that the node is Down at
 * once. No report is sent after a power cut, on a manager with autolock, or if a task is a process or has not started.
 */
import { readdirSync, readFileSync } from "node:fs";
import { selfCaller } from "../ca/identity.ts";
import { KeyStore } from "../ca/key-store.ts";
import { systemClock as clock } from "../lib/clock.ts";
import { tryOr } from "../lib/errno.ts";
import { openLog } from "../lib/log.ts";
import { runProgram } from "../lib/run-program.ts";
import { readJsonSync } from "../lib/stored-json.ts";
import { DispatcherService } from "../proto/generated.ts";
import { NodeTls } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import { loadManagers } from "../worker/index.ts";
import type { SavedMembership } from "./state-dir.ts";

/** How long systemd and the managers may take to answer. */
const CALL_MAX_MS = 3_000;

const CONTAINER_ID = /[0-9a-f]{64}/g;

/**
 * The transient systemd unit that watches the engine. In a shutdown, it is stopped after the engine and before the
 * network. Its kill signal is the harmless SIGCONT, which leaves it time for its report.
 */
const WATCH_UNIT = `systemd-run --no-block --collect --description=skep-engine-watch -p RuntimeMaxSec=600
  -p Before=docker.service -p After=network-online.target -p KillSignal=SIGCONT -p TimeoutStopSec=15`;
const WATCH = `until systemctl is-active --quiet swarmd; do
  grep -qsE '${CONTAINER_ID.source}' /proc/[0-9]*/cgroup || exec "$@"; sleep 1; done`;

/** The ids of all containers that have a process on this machine, which name their control groups. */
function liveContainers(): readonly string[] {
  const groupsOf = (pid: string): string => readFileSync(`/proc/${pid}/cgroup`, "latin1");
  const groups = readdirSync("/proc").map((pid) => tryOr(() => groupsOf(pid), ""));
  return [...new Set(groups.join().match(CONTAINER_ID))];
}

/**
 * Starts a systemd unit that outlives swarmd, and reports to the managers when no container is left, unless swarmd is
 * back by then. Without that report, the leader waits for the node's usual grace period.
 */
export async function watchForEngineStop(stateDir: string): Promise<void> {
  const ids = liveContainers();
  if (ids.length === 0) return;
  const report = [...process.argv.slice(0, 2), "engine-stopped", stateDir, ...ids];
  await runProgram([...WATCH_UNIT.split(/\s+/), "sh", "-c", WATCH, "sh", ...report], {
    timeoutMs: CALL_MAX_MS,
  });
}

/**
 * Reports to the managers that `containerIds` have ended. Reports nothing while any container is left, as with
 * `live-restore`, because that may be a task's sidecar.
 */
export async function reportEngineStop(stateDir: string, containerIds: string[]): Promise<void> {
  const material = await new KeyStore({ stateDirectory: stateDir }, { clock }).load();
  if (!material || liveContainers().length > 0) return;
  const call = { caller: selfCaller(material), signal: new AbortController().signal };
  const options = { credentials: new NodeTls(material).client, now: () => clock.now() };
  const saved = readJsonSync<SavedMembership>(`${stateDir}/node.json`);
  const managers = new Set([
    ...loadManagers(`${stateDir}/worker`, openLog({})),
    ...(saved?.managers ?? []),
  ]);
  const calls = [...managers].map((addr) => {
    const connection = new RpcConnection({ addr, deadlineMs: CALL_MAX_MS, ...options });
    const answer = connection.api(DispatcherService).engineStopped({ containerIds }, call);
    return answer.finally(() => connection.close());
  });
  await Promise.any(calls).catch((error: AggregateError) => Promise.reject(error.errors[0]));
}
