/**
 * Runs the check command of a restore drill (a test restore of the latest backup) in a one-off task, as `swarm run`
 * does.
 */
import { deadline } from "../../lib/deadline.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { SwarmError } from "../../lib/errors.ts";
import { briefDuration, NS_PER_MS } from "../../lib/units.ts";
import { plainEndpoint } from "../../model/endpoint.ts";
import { make, type Fields } from "../../proto/codec.ts";
import { TaskState, type DrillFailure, type Service } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { DataModules } from "../volumes/modules.ts";
import { untilPlaced, untilTask } from "../node-work/one-off-service.ts";
import { TEXT_CHARS_MAX } from "./attempt.ts";
import { drillSpec, type DrillSite } from "./drill-spec.ts";

/** How long the node may take to get the image and create the container. */
const START_MINUTES_MAX = 30;
/** The exit code after SIGKILL. It says nothing about the data. */
const KILLED = 137;

async function startTask(
  service: Service,
  site: DrillSite,
  modules: DataModules,
  signal: AbortSignal,
): Promise<string> {
  const { store, clock } = modules;
  const { id } = site;
  const spec = drillSpec(service, site);
  const fields = { id, spec, endpoint: plainEndpoint(spec), isOneOff: true };
  await store.update(
    (tx) =>
      tx.create("service", make("Service", { ...fields, specVersion: { index: store.version } })),
    decidedBy("a restore drill", signal),
  );
  const late = new SwarmError(
    "deadline",
    `its task has not started in ${START_MINUTES_MAX} minutes`,
  );
  using limit = deadline(clock, START_MINUTES_MAX * 60_000, signal, late);
  await untilPlaced(modules, id, limit.signal);
  return (await untilTask(modules, { serviceId: id, state: TaskState.STARTING }, limit.signal)).id;
}

/** Returns how the check has failed; undefined if it has passed. Throws if it could not be run, or was interrupted. */
export async function runCheck(
  service: Service,
  site: DrillSite,
  modules: DataModules,
  signal: AbortSignal,
): Promise<Fields<DrillFailure> | undefined> {
  const { leases, nodes, clock } = modules;
  // The leader removes the one-off service when this lease ends.
  using _ = leases.take(site.id, "the service");
  const taskIds = [await startTask(service, site, modules, signal)];
  const limitNs = service.spec?.volumeBackup?.timeoutNs || DEFAULTS.backupCommandMs * NS_PER_MS;
  using limit = deadline(clock, limitNs / NS_PER_MS, signal);
  const ask = { kind: "attach", attach: make("ExecAsk"), taskIds } as const;
  let output = "";
  let exitCode: number | undefined;
  try {
    for await (const next of nodes.ask(site.nodeId, ask, limit.signal))
      if (next.kind === "exit") exitCode = next.exit;
      else if (next.kind === "stdout" || next.kind === "stderr") {
        const text = Buffer.from(next.kind === "stdout" ? next.stdout : next.stderr).toString();
        output = (output + text).slice(-TEXT_CHARS_MAX);
      }
    limit.signal.throwIfAborted();
  } catch (error) {
    if (signal.aborted || !limit.signal.aborted) throw error;
    const reason = `the check has not ended within ${briefDuration(limitNs)} (skep.backup.timeout)`;
    return { reason, output: output.trim() };
  }
  if (exitCode === 0) return undefined;
  if (exitCode === undefined || exitCode === KILLED)
    throw new SwarmError(
      "aborted",
      "the check was killed: its node has stopped it, or it has run out of memory",
    );
  return { reason: `the check ended with exit code ${exitCode}`, exitCode, output: output.trim() };
}
