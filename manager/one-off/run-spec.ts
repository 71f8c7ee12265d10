/** `swarm compose run`: one task from a spec that the client brings, with the data of the service that has its name. */
import { FILES_OF_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { labelOf, nameOf, ownerOf } from "../../model/owner.ts";
import { hasEnded, hostnameOf } from "../../model/task-state.ts";
import { isPerNode, volumeSources } from "../../model/data/volume-mounts.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import type { ExecAsk, RunSpecAsk, Service, ServiceSpec, Task } from "../../proto/generated.ts";
import type { RunChecks } from "../store/run-checks.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { detach } from "./detached-runs.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { untilConfirmed } from "../volumes/records/until-confirmed.ts";
import { claimForReplica, firstSlotOf, hasWritableFiles, homeOf, nodeForRun } from "./run-place.ts";
import { accessOfRun, withVolumesOn } from "./run-volumes.ts";
import { oneOffSpec } from "../node-work/one-off-service.ts";
import { connect, createOneOff, untilReady } from "./run.ts";
import { untilStored } from "../node-work/until-stored.ts";

/** How long after the end of a command its node may take to report the files that it has changed. */
const REPORT_WAIT_MS = 5_000;

/** The command of the spec. The variables of the request are plain text, but those of a container are templates. */
function commandOf({ task }: ServiceSpec, asked: ExecAsk): ExecAsk {
  const plain = { ...asked, user: "", dir: "" };
  if (task?.runtime === "process") return { ...plain, command: task.process.command };
  const env = asked.env.map((entry) => entry.replaceAll("{{", '{{"{{"}}'));
  return { ...plain, env, command: task?.runtime === "container" ? task.container.args : [] };
}

/**
 * The spec of the run's one-off service. Unlike the result of {@link oneOffSpec} alone, it has the volumes and the
 * container's labels, and no sidecars.
 */
function specOfRun(service: Service, id: string, run: RunSpecAsk, view: StoreView): ServiceSpec {
  const given = service.spec ?? make("ServiceSpec");
  const exec = commandOf(given, run.exec ?? make("ExecAsk"));
  const base = oneOffSpec(given, id, make("RunAsk", { exec }));
  const nodeId = nodeForRun(service, view);
  if (!nodeId && volumeSources(given.task).some(isPerNode))
    throw failedPrecondition(
      `a volume of ${nameOf(service)} is named after its node, and it has none yet. Next: swarm up`,
    );
  const alone = { ...(base.task ?? make("TaskSpec")), sidecars: [] };
  const own = withVolumesOn(alone, service, { slot: firstSlotOf(service), nodeId }, view);
  const networks = own.networks.map((network) => {
    const original = given.task?.networks.find(({ target }) => target === network.target);
    return run.usesAliases ? { ...network, aliases: original?.aliases ?? [] } : network;
  });
  const labelled =
    own.runtime === "container" && given.task?.runtime === "container"
      ? { ...own, container: { ...own.container, labels: given.task.container.labels } }
      : own;
  const endpoint = run.publishesPorts ? given.endpoint : base.endpoint;
  const labels = {
    ...base.annotations?.labels,
    [FILES_OF_LABEL]: labelOf(given, STACK_LABEL) || nameOf(service),
  };
  const annotations = make("Annotations", { ...base.annotations, labels });
  return { ...base, annotations, endpoint, task: { ...labelled, networks } };
}

/** Whether the service may never see what a run on that node writes to its files. */
function hasFilesElsewhere(service: Service, nodeId: string, view: StoreView): boolean {
  return view.node.size > 1 && homeOf(service, view) !== nodeId && hasWritableFiles(service);
}

/** A line about the changed files that the service may never see, because the run's node has made no volume of them; empty if there are none. */
async function fileWarning(
  service: Service,
  { id, nodeId }: Task,
  { store, clock }: DataModules,
  signal: AbortSignal,
): Promise<string> {
  if (!hasFilesElsewhere(service, nodeId, store.view)) return "";
  const changedIn = (view: StoreView): readonly string[] =>
    view.task.get(id)?.status?.container?.changedFiles ?? [];
  const isReported = (view: StoreView): true | undefined => {
    const task = view.task.get(id);
    return !task || hasEnded(task) || changedIn(view).length > 0 || undefined;
  };
  using limit = deadline(clock, REPORT_WAIT_MS, signal);
  await untilStored(store, isReported, limit.signal).catch((error: unknown) => {
    if (!limit.signal.aborted) throw error;
  });
  const changed = changedIn(store.view);
  if (changed.length === 0) return "";
  const host = hostnameOf(nodeId, (one) => store.view.node.get(one));
  return `Warning: ${changed.join(", ")} was changed only on node ${host}, and ${nameOf(service)} may start on another. Put the change into the project's file, or repeat the command after swarm up\n`;
}

/**
 * The stored service with the spec's name, if any. It must be the one with `serviceId`, because the API has checked the
 * caller's rights on that service, or on a new one if the ID is empty.
 */
function storedFor(
  view: StoreView,
  spec: ServiceSpec,
  { serviceId }: RunSpecAsk,
): Service | undefined {
  const name = spec.annotations?.name ?? "";
  const [stored] = view.service.named(name);
  if ((stored?.id ?? "") !== serviceId)
    throw new SwarmError("out-of-sequence", `service ${name} has just changed: try again`);
  if (stored && ownerOf(stored.spec) !== ownerOf(spec))
    throw invalid(`service ${name} belongs to another team than this run. Next: swarm up`);
  return stored;
}

/**
 * Creates a one-off task from the request's spec, and connects the client to its command or detaches it. The service
 * that the spec describes is neither created nor changed.
 */
export async function runSpec(
  run: RunSpecAsk,
  modules: DataModules,
  checks: RunChecks,
  client: Client & Call,
): Promise<void> {
  const { store, random, leases } = modules;
  const { signal, caller } = client;
  const given = run.spec ?? make("ServiceSpec");
  const ask = commandOf(given, run.exec ?? make("ExecAsk"));
  if (run.detaches && given.task?.runtime !== "container")
    throw invalid(
      "only a container can be detached: the command of a process ends with its connection",
    );
  if (run.detaches && ask.stdin) throw invalid("a detached command gets no input");
  let service = make("Service", { spec: given });
  const hasVolumes = volumeSources(given.task).length > 0;
  if (hasVolumes) await untilConfirmed(service, modules, signal);
  const id = newId(random);
  using _ = leases.take(id, "the service");
  const create = (tx: Transaction): void => {
    service = checks.admit(tx, given, storedFor(tx.view, given, run), caller);
    const spec = checks.resolve(tx.view, specOfRun(service, id, run, tx.view));
    const volumeAccess = accessOfRun(service, spec.task);
    createOneOff(tx, { id, spec, volumeAccess }, service, { store, caller });
  };
  await store.update(create, client, true);
  const task = await untilReady(modules, id, signal);
  if (hasVolumes)
    await store.update((tx) => claimForReplica(tx, service, task, () => newId(random)), client);
  if (!run.detaches)
    return await connect(task, ask, modules, client, () =>
      fileWarning(service, task, modules, signal),
    );
  const original = nameOf(service);
  const warning = hasFilesElsewhere(service, task.nodeId, store.view)
    ? `Warning: what the command writes to mounted files stays on its node, and ${original} may start on another\n`
    : "";
  await detach({ task, ask, original, removesFailed: run.removesFailed, warning }, modules, client);
}
